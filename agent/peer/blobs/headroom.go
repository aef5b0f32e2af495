package blobs

import (
	"slices"

	"idlegrid/jobs"
)

// headroomDivisor keeps one job from filling a store: a new pack must leave free a quarter of what its job's packs take
// already. A job alone stops at four fifths of the quota, and each further job at four fifths of the rest.
const headroomDivisor = 4

// smallResults is how many bytes of packs a job may have before that applies. The headroom is kept for such jobs.
const smallResults = 8 << 20

func (c Claim) isResult() bool { return c.Kind == Own || c.Kind == Pack }

// count adds a blob to the totals by author and by job, or with sign -1 removes it. The caller holds the lock.
func (x *index) count(e *entry, sign int64) {
	x.kept.count(e, sign)
	for i, h := range e.claims {
		if !h.isResult() || slices.ContainsFunc(e.claims[:i], func(o Held) bool { return o.isResult() && o.Job == h.Job }) {
			continue
		}
		if x.results[h.Job] += sign * e.size; x.results[h.Job] == 0 {
			delete(x.results, h.Job)
		}
	}
}

// headroom returns the bytes that a new blob must leave free for other jobs.
func (x *index) headroom(c Claim) int64 {
	if !c.isResult() {
		return 0
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.results[c.Job] <= smallResults {
		return 0
	}
	return x.results[c.Job] / headroomDivisor
}

// RoomFor returns how many more bytes of a job's results fit.
func (x *index) RoomFor(job jobs.JobID) int64 {
	return max(0, x.Room()-x.headroom(Claim{Job: job, Kind: Own}))
}

// reserveFor is reserve within the part of the quota that the claim may use.
func (x *index) reserveFor(c Claim, size, quota int64) error {
	if quota > 0 {
		quota = max(1, quota-x.headroom(c))
	}
	return x.reserve(size, quota)
}

// isHalfEmpty reports whether a store has room for more than it holds. A replica cannot be evicted as a cached copy can, so an
// agent volunteers for one only then.
func isHalfEmpty(s Store) bool { return s.Room() > s.Usage().Bytes }
