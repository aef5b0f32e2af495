package peer

import "time"

const (
	// Revision counts the compatible additions to protocol Version. The last release chooses how to call a peer by the revision that
	// it announces.
	Revision = 7
	// OldestRevision is that of OldestRelease.
	OldestRevision = 7
	// OldestRelease is the oldest version that may share a pool with this one.
	OldestRelease = "0.0.2103"
)

// HasOldProtocol reports whether a member is below OldestRevision. It stays in the pool, so that it can be upgraded, but it is not
// asked for records, notices or wakes.
func (m Member) HasOldProtocol() bool { return m.Revision < OldestRevision }

// CheckInEvery is the longest time between two check-ins of an agent that can reach the coordinator.
const CheckInEvery = 15 * time.Minute
