package replica

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
	"idlegrid/jobs/backoff"
)

const (
	// MakeRoomTimeout bounds how long an arriving blob waits for eviction.
	MakeRoomTimeout = 5 * time.Second
	// MakeRoomBackoff is the pause after MakeRoom has failed to free enough.
	MakeRoomBackoff = 10 * time.Second
	// maxStagger bounds the random delay before MakeRoom evicts. Without it, agents that receive the same blob would mark the
	// same copies as pending eviction at the same moment, and none would get its confirmations.
	maxStagger = 200 * time.Millisecond

	// Background eviction starts below lowPercent of free quota, and stops at targetPercent.
	lowPercent, targetPercent = 10, 15
	// fullBackoff is the pause after background eviction has missed its target. Each attempt ranks the pool for every blob.
	fullBackoff = 10 * time.Minute
	// maxAskedToConfirm bounds the peers that are asked to confirm their replica of one blob.
	maxAskedToConfirm = 16
)

// eviction is the state of MakeRoom.
type eviction struct {
	turn           chan struct{} // holds a token while MakeRoom runs; guards lastFailure
	lastFailure    time.Time
	largestRefused atomic.Int64 // bytes
}

// keepHeadroom evicts in the background, so that arriving blobs seldom wait.
func (j *Janitor) keepHeadroom(ctx context.Context, released <-chan struct{}) {
	var backoffUntil time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-released:
			backoffUntil = time.Time{}
		case <-time.After(backoff.Jitter(maintainEvery)):
		}
		j.measureDisk()
		quota := j.Store.Usage().Quota
		if refused := j.largestRefused.Load(); refused > 0 {
			// The worker pauses a job whose result was refused until there is room, so no new blob would call MakeRoom.
			j.evictReleased(ctx, refused+quota/4)
		}
		low, target := max(1, quota/100*lowPercent), max(1, quota/100*targetPercent)
		if quota == 0 || j.Store.Room() >= low || time.Now().Before(backoffUntil) {
			continue
		}
		if j.Evict(ctx, target); j.Store.Room() < target {
			backoffUntil = time.Now().Add(fullBackoff)
			j.Log.Warn("the blobs kept here leave little room", "bytes_left", j.Store.Room(),
				"hint", "seal or cancel jobs that are done with, free space on the disk, or give this agent more of it: --disk-gib, and disk in the policy")
		}
	}
}

// MakeRoom evicts for an arriving blob that does not fit. Concurrent callers take turns.
func (j *Janitor) MakeRoom(ctx context.Context, size int64) {
	if j.DiskError() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, MakeRoomTimeout)
	defer cancel()
	select {
	case j.turn <- struct{}{}:
		defer func() { <-j.turn }()
	case <-ctx.Done():
		return
	}
	if j.Store.Room() < size && time.Since(j.lastFailure) >= MakeRoomBackoff {
		time.Sleep(rand.N(maxStagger))
		if j.Evict(ctx, size); j.Store.Room() < size {
			j.lastFailure = time.Now()
		}
	}
	if j.Store.Room() < size {
		j.largestRefused.Store(max(size, j.largestRefused.Load()))
	}
}

// Evict deletes blobs until room bytes are free, as far as the policy allows.
func (j *Janitor) Evict(ctx context.Context, room int64) { j.evictAmong(ctx, j.Local.Entries(), room) }

// evictReleased is Evict for only those blobs that all their submitters have released.
func (j *Janitor) evictReleased(ctx context.Context, room int64) {
	if j.Store.Room() >= room {
		return
	}
	j.evictAmong(ctx, slices.DeleteFunc(j.Local.Entries(), func(e blobs.Entry) bool {
		return slices.ContainsFunc(e.Claims, func(h blobs.Held) bool { return !j.Policy.Released(h.Job, e.Blob.Digest) })
	}), room)
}

func (j *Janitor) evictAmong(ctx context.Context, entries []blobs.Entry, room int64) {
	situation := j.situation()
	for _, e := range j.Policy.EvictionOrder(entries, situation) {
		if j.Store.Room() >= room || ctx.Err() != nil {
			return
		}
		if j.Policy.InUse(e, situation) { // A unit has pinned it since the order was computed.
			continue
		}
		if err := j.EvictBlob(ctx, e); err != nil {
			j.Log.Debug("keeping a blob on a full disk", "blob", e.Blob, "err", err)
		}
	}
}

// EvictBlob drops all claims of an entry, if enough other peers confirm their replicas. A claim that was added since the entry
// was read keeps the blob.
func (j *Janitor) EvictBlob(ctx context.Context, e blobs.Entry) error {
	claims := make([]blobs.Claim, len(e.Claims))
	for i, h := range e.Claims {
		claims[i] = h.Claim
	}
	return j.dropIfConfirmed(ctx, e.Blob, claims, func(c blobs.Claim) ([]peer.Member, int) {
		required := j.Policy.Need(c, e.Blob.Digest).Confirmations
		if required == 0 {
			return nil, 0
		}
		others := peer.Sources(j.Self, e.Blob.Digest, j.Members())
		return others[:min(len(others), maxAskedToConfirm)], required
	})
}

// dropIfConfirmed drops all the claims or none. For each claim, quorum says which peers to ask and how many must confirm.
//
// The blob is marked as pending eviction first, so this peer confirms nothing meanwhile. Otherwise, holders that evict at the
// same time could count each other and delete every copy.
func (j *Janitor) dropIfConfirmed(ctx context.Context, b jobs.Blob, claims []blobs.Claim, quorum func(blobs.Claim) ([]peer.Member, int)) error {
	defer j.Store.Doubt(b.Digest)()
	for _, c := range claims {
		others, required := quorum(c)
		if got := j.confirmations(ctx, c.Job, b, others, required); got < required {
			return jobs.Errorf(jobs.Unavailable, "it may be the last copy: %d others have it, %d are needed", got, required)
		}
	}
	return j.Store.Drop(func(d jobs.Digest, c blobs.Claim) bool { return d == b.Digest && slices.Contains(claims, c) })
}

// confirmations asks other agents in turn until enough have confirmed a replica, and returns how many did. Draining agents do
// not count: they may be about to leave, or their disk may be failing. A hung agent is skipped, because waiting for it for every
// blob would use up MakeRoomTimeout. One slow reply is tolerated, because a small pool needs the confirmation of every peer.
func (j *Janitor) confirmations(ctx context.Context, job jobs.JobID, b jobs.Blob, others []peer.Member, enough int) (n int) {
	for _, m := range others {
		if n == enough || ctx.Err() != nil {
			break
		}
		if j.isSelf(m) || m.Draining || j.Health.Timeouts(m.ID, time.Now().Add(-MakeRoomTimeout)) >= 2 {
			continue
		}
		call, cancel := context.WithTimeout(ctx, confirmTimeout)
		have, err := j.holds(call, m, job, []jobs.Blob{b})
		if ctx.Err() == nil && call.Err() != nil {
			j.Health.TimedOut(m.ID)
		}
		cancel()
		if err != nil {
			j.Log.Debug("a peer did not confirm its replica", "peer", m.ID, "blob", b, "err", err)
		} else if have[0] {
			n++
		}
	}
	return n
}
