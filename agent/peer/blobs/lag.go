package blobs

import (
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

// lagFactor is how many times slower than another holder a lagging one is. Transfers that share a link differ by less.
const lagFactor = 8

// holderRates finds the holders for which a chain should not wait. The zero value has measured nothing.
type holderRates struct {
	mu     sync.Mutex // guards the fields below
	latest map[jobs.AgentID]holderRate
	tried  []peer.Member // that were taken to lag without a comparison
}

type holderRate struct {
	holder peer.Member
	rate   float64 // bytes a second
}

// lags records a holder's progress, and reports whether the next holder would probably get the blob much faster. That is not so if
// other holders are as slow, because they share the bottleneck. With inSubnet, only those in the holder's subnet are compared.
// Without any to compare, the next holder is worth one try.
func (r *holderRates) lags(holder peer.Member, received int64, elapsed time.Duration, inSubnet bool) bool {
	if elapsed < askEvery && received < minMeasured {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.latest == nil {
		r.latest = map[jobs.AgentID]holderRate{}
	}
	rate := float64(received) / elapsed.Seconds()
	if r.latest[holder.ID] = (holderRate{holder, rate}); rate >= fairRate || elapsed < nextAfter {
		return false
	}
	isComparable := func(other peer.Member) bool { return !inSubnet || peer.SameSubnet(holder, other) }
	isWorthATry := !slices.ContainsFunc(r.tried, isComparable)
	for id, other := range r.latest {
		if id == holder.ID || !isComparable(other.holder) {
			continue
		}
		if isWorthATry = false; other.rate > lagFactor*rate {
			return true
		}
	}
	if isWorthATry {
		r.tried = append(r.tried, holder)
	}
	return isWorthATry
}
