package gridclient

import (
	"context"
	"strings"
	"time"

	"idlegrid/agent/program"
	"idlegrid/jobs/manifest"
)

// FitDefaultLimits sets the limits that a job does not state to the grid's maximums. It returns a warning if the coordinator is too
// old to report those.
func (g *Client) FitDefaultLimits(ctx context.Context, m *manifest.Manifest) (warning string, err error) {
	if !m.TimeoutIsDefault && !m.MemoryGrows() {
		return "", nil
	}
	reply, err := g.checkBytes(ctx, 1)
	if err != nil {
		return "", err
	}
	if reply.GetMaxTimeoutMs() == 0 {
		return useLegacyLimits(m), nil
	}
	m.FitDefaultLimits(reply.GetMaxMemoryBytes(), time.Duration(reply.GetMaxTimeoutMs())*time.Millisecond)
	return "", nil
}

// useLegacyLimits gives a job the fixed defaults of an older coordinator's release. That coordinator may refuse a longer timeout,
// and cannot apply its operator's maximum to a memory limit that grows.
func useLegacyLimits(m *manifest.Manifest) (warning string) {
	var limits, keys []string
	defaultMemory, defaultTimeout := m.MemoryGrows(), m.TimeoutIsDefault
	m.UseFixedLimits()
	if defaultMemory {
		limits, keys = append(limits, program.Bytes(m.Memory)), append(keys, "memory")
	}
	if defaultTimeout {
		limits, keys = append(limits, m.Timeout.String()), append(keys, "timeout")
	}
	return "warning: the coordinator is too old to report its limits, so each unit gets only " + strings.Join(limits, " and ") +
		"; set " + strings.Join(keys, " and ") + ", or ask the operator to upgrade it"
}
