package steward

import (
	"time"

	"idlegrid/agent/peer"
)

const (
	// maxTransferBytes caps the pending transfers that an agent reports, and with that the time by which a lie delays a copy.
	maxTransferBytes = 1 << 30
	// minTransferRate, in bytes a second, is half of the lowest network limit. Transfers extend a lease as if they ran at this
	// rate, up to maxTransferTime.
	minTransferRate = 16 << 10
	maxTransferTime = 6 * time.Hour
)

// TransferTime estimates how long an agent with a network limit needs for some bytes of inputs or results. It sends each result
// to several holders, and receives as much from the other agents. The limit is in bytes a second; without one the time is zero.
func TransferTime(bytes, limit uint64) time.Duration {
	if limit == 0 {
		return 0
	}
	limit = max(limit, minTransferRate)
	return time.Duration(2 * peer.Copies * float64(min(bytes, maxTransferBytes)) / float64(limit) * float64(time.Second))
}

// overdueFrom returns the time from which a lease's age counts for lender.isOverdue.
func (g grant) overdueFrom() time.Time {
	return g.since.Add(min(TransferTime(g.transferBytes, minTransferRate), maxTransferTime))
}
