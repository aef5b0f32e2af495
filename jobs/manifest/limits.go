package manifest

import (
	"time"

	"idlegrid/jobs"
)

// MemoryGrows reports whether Memory is only a unit's first limit. A unit that exceeds it runs again with more.
func (m *Manifest) MemoryGrows() bool { return m.IsNative() && m.MemoryCeiling > m.Memory }

// IsFinalFailure reports whether a unit that fails in this way gets no retries.
func (m *Manifest) IsFinalFailure(kind jobs.FailureKind) bool {
	return m.TimeoutIsDefault && kind == jobs.FailureTimeout
}

// FitDefaultLimits sets the limits that the submitter did not state to a grid's maximums. It must be called before a
// submission.
func (m *Manifest) FitDefaultLimits(maxMemory uint64, maxTimeout time.Duration) {
	if m.MemoryGrows() {
		m.Memory, m.MemoryCeiling = min(m.Memory, maxMemory), maxMemory
	}
	if m.TimeoutIsDefault {
		m.Timeout = maxTimeout
	}
}
