package steward

import (
	"time"

	"idlegrid/agent/peer"
)

const (
	// maxTransferBytes caps the pending transfers that an agent reports. A lie thus delays a copy by at most 16 minutes at the
	// default network limit.
	maxTransferBytes = 1 << 30
	// minTransferRate, in bytes a second, is half of the lowest network limit. Transfers extend a lease by the time that they
	// take, but by no more than they would take at this rate, or than maxTransferTime.
	minTransferRate = 16 << 10
	maxTransferTime = 6 * time.Hour
)

// TransferTime estimates how long an agent needs for some bytes of inputs or results. It sends each result to several holders, and
// receives as much from the other agents. The rate is in bytes a second; without one the time is zero.
func TransferTime(bytes, rate uint64) time.Duration {
	if rate == 0 {
		return 0
	}
	return time.Duration(2 * peer.Copies * float64(min(bytes, maxTransferBytes)) / float64(max(rate, minTransferRate)) * float64(time.Second))
}

// addTransfers applies the pending bytes that a heartbeat reports.
func (g *grant) addTransfers(bytes uint64, lastHeartbeat, now time.Time) {
	if bytes > 0 {
		g.transferBytes = max(g.transferBytes, bytes)
		g.transferTime += min(now.Sub(lastHeartbeat), now.Sub(g.since))
	}
}

// overdueFrom returns the time from which a lease's age counts for lender.isOverdue.
func (g grant) overdueFrom() time.Time {
	return g.since.Add(min(g.transferTime, TransferTime(g.transferBytes, minTransferRate), maxTransferTime))
}
