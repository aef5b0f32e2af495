package blobs

import (
	"sync"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

// minMeasured is the size from which a transfer shows what limits it. The throttle lets a smaller one pass almost at once.
const minMeasured = 4 * chunkSize

// Uplink finds out whether the coordinator's link has capacity for all copies of a job's blobs. A chain spares that link, but
// makes the holders send as well as receive, so it is slower where their rate limits are the bottleneck.
//
// The link has spare capacity once it has carried as many transfers at once as a blob has copies, and each receiver's own limit
// has set the speed. It has none from the first transfer for which that was not so. The zero value has measured nothing.
type Uplink struct {
	mu                      sync.Mutex // guards the fields below
	running                 int
	wasShared, wasSaturated bool
	rates                   map[jobs.AgentID]holderRate // the latest of each holder
}

type holderRate struct {
	holder peer.Member
	rate   float64 // bytes a second
}

func (u *Uplink) hasSpareCapacity() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.wasShared && !u.wasSaturated
}

// begin counts a transfer from here. Call end with its result.
func (u *Uplink) begin(size int64) (end func(succeeded, isRateLimited bool)) {
	if size < minMeasured {
		return func(bool, bool) {}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.running++
	atStart := u.running
	return func(succeeded, isRateLimited bool) {
		u.mu.Lock()
		defer u.mu.Unlock()
		if succeeded {
			u.wasSaturated = u.wasSaturated || !isRateLimited
			u.wasShared = u.wasShared || max(atStart, u.running) >= peer.Copies
		}
		u.running--
	}
}

// lagFactor is how many times slower than another holder a lagging one is. Transfers that share a link differ by less.
const lagFactor = 8

// lags records a holder's progress, and reports whether the next holder would probably get the blob much faster. That is not so if
// other holders are as slow, because they share the bottleneck. With inSubnet, only those in the holder's subnet are compared.
// Without any to compare, the next holder is worth a try.
func (u *Uplink) lags(holder peer.Member, received int64, elapsed time.Duration, inSubnet bool) bool {
	if elapsed < askEvery && received < minMeasured {
		return false
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.rates == nil {
		u.rates = map[jobs.AgentID]holderRate{}
	}
	rate := float64(received) / elapsed.Seconds()
	if u.rates[holder.ID] = (holderRate{holder, rate}); rate >= fairRate || elapsed < nextAfter {
		return false
	}
	hasComparison := false
	for id, other := range u.rates {
		if id == holder.ID || inSubnet && !peer.SameSubnet(holder, other.holder) {
			continue
		}
		if hasComparison = true; other.rate > lagFactor*rate {
			return true
		}
	}
	return !hasComparison
}
