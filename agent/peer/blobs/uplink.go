package blobs

import (
	"sync"

	"idlegrid/agent/peer"
)

// minMeasured is the size from which a transfer shows what limits it. The throttle lets a smaller one pass almost at once.
const minMeasured = 4 * chunkSize

// Uplink finds out whether the coordinator's link has capacity for all copies of a job's blobs. A chain spares that link, but
// makes the holders send as well as receive, so it is slower where their rate limits are the bottleneck.
//
// The link has spare capacity once it has carried as many transfers at once as a blob has copies, and the receiver's own limit
// has set the speed of two of them. It has none from the first transfer for which that was not so. The zero value has measured nothing.
type Uplink struct {
	mu           sync.Mutex // guards the next four fields
	running      int
	peaks        int // how often running has reached peer.Copies
	shared       int // transfers that have succeeded, and ran during a peak
	wasSaturated bool

	direct, forwarded holderRates // They cross different links, so they are compared separately.
}

func (u *Uplink) hasSpareCapacity() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.shared >= 2 && !u.wasSaturated
}

// begin counts a transfer from here. Call end with its result.
func (u *Uplink) begin(size int64) (end func(succeeded, isRateLimited bool)) {
	if size < minMeasured {
		return func(bool, bool) {}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	peaksBefore := u.peaks
	if u.running++; u.running >= peer.Copies {
		u.peaks++
	}
	return func(succeeded, isRateLimited bool) {
		u.mu.Lock()
		defer u.mu.Unlock()
		if succeeded {
			u.wasSaturated = u.wasSaturated || !isRateLimited
			if u.peaks > peaksBefore {
				u.shared++
			}
		}
		u.running--
	}
}
