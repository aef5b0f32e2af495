package node

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
)

const (
	// A store whose quota leaves less than a tenth is emptied until it leaves fullUntil hundredths.
	fullFrom, fullUntil = 10, 15
	// fullRest is how long a store that stays full is left alone: to see what may go, the pool is ranked for every blob.
	fullRest = 10 * time.Minute
	// othersNeeded is how many others must have a blob before one that a live job may need goes from here, and
	// maxAsked how many are asked.
	othersNeeded = 2
	maxAsked     = 16
	// roomTimeout bounds what a blob waits for others to go, and roomRest is how long there is no other try after one
	// that was of no use.
	roomTimeout = 5 * time.Second
	roomRest    = 10 * time.Second
	// haveTimeout is how long one of those others may take to answer: one that hangs must not use up all of that time.
	haveTimeout = time.Second
	// roomPause is how long a peer waits at most before it makes room. Those who are sent one blob at the same time would
	// else all be in doubt about what they have at the same time, and keep it.
	roomPause = 200 * time.Millisecond
	// clockKnown is how long after its start a peer knows from others whether its clock is right.
	clockKnown = 10 * time.Minute
)

// makeRoom lets blobs go when the quota leaves too little.
func (t *tender) makeRoom(ctx context.Context) {
	n := t.node
	quota := n.Blobs.Usage().Quota
	if wanted := n.wanted.Load(); wanted > 0 {
		// The worker does not resume a job whose result was refused until there is room, so no new blob would ask for it.
		n.evictUnneeded(ctx, wanted+quota/4)
	}
	from, until := max(1, quota/100*fullFrom), max(1, quota/100*fullUntil)
	if quota == 0 || n.Blobs.Room() >= from || time.Since(t.full) < fullRest {
		return
	}
	n.evict(ctx, until)
	if n.Blobs.Room() < until {
		t.full = time.Now()
		n.log.Warn("the blobs kept here leave little room", "bytes_left", n.Blobs.Room(), "hint", "seal or cancel jobs that are done with, free space on the disk, or give this agent more of it: --disk-gib, and disk in the policy")
	}
}

// roomFor makes room for a blob that came when there is none. One caller does so at a time, for a while at most, and
// when that did not do, no other tries before it may be different.
func (n *Node) roomFor(size int64) {
	if n.Disk() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(n.life, roomTimeout)
	defer cancel()
	select {
	case n.evicting <- struct{}{}:
		defer func() { <-n.evicting }()
	case <-ctx.Done():
		return
	}
	defer func() {
		if n.Blobs.Room() < size {
			n.wanted.Store(max(size, n.wanted.Load()))
		}
	}()
	if n.Blobs.Room() >= size || time.Since(n.evicted) < roomRest {
		return
	}
	time.Sleep(rand.N(roomPause))
	n.evict(ctx, size)
	if n.Blobs.Room() < size {
		n.evicted = time.Now()
	}
}

// evict removes blobs until the quota leaves so much, as far as it may.
func (n *Node) evict(ctx context.Context, room int64) { n.evictFrom(ctx, n.Blobs.Entries(), room) }

// evictUnneeded is evict for released blobs only.
func (n *Node) evictUnneeded(ctx context.Context, room int64) {
	if n.Blobs.Room() >= room {
		return
	}
	n.evictFrom(ctx, slices.DeleteFunc(n.Blobs.Entries(), func(e blobs.Entry) bool {
		return slices.ContainsFunc(e.Claims, func(h blobs.Held) bool { return !n.isReleased(h.Job, e.Blob.Digest) })
	}), room)
}

func (n *Node) isOver(job jobs.JobID) bool {
	cancelled, sealed := n.Store.Over(job)
	return cancelled || sealed
}

// isReleased reports whether a job's submitter no longer needs a blob to be kept.
func (n *Node) isReleased(job jobs.JobID, d jobs.Digest) bool {
	return n.isOver(job) || n.Store.Fetched(job, d)
}

// evictFrom is evict among some blobs. A coordinator keeps all that it was given of live jobs.
func (n *Node) evictFrom(ctx context.Context, entries []blobs.Entry, room int64) {
	members := n.Members()
	busy := n.o.Busy()
	expires := !n.Clock().Off && time.Since(n.started) >= clockKnown
	isAgent := n.Identity().Caller().Role == peer.Agent
	order := blobs.EvictionOrder(entries, blobs.Terms{
		Self: n.ID(), Busy: func(job jobs.JobID) bool { return slices.Contains(busy, job) },
		Queued:   func(job jobs.JobID) bool { return n.Store.Runnable(job) == nil },
		Over:     n.isOver,
		Unpinned: n.Blobs.Unpinned,
		Released: n.isReleased,
		Expired:  func(job jobs.JobID) bool { return expires && n.Store.Expired(job) },
		Stays: func(_ blobs.Claim, d jobs.Digest) bool {
			return !isAgent || slices.ContainsFunc(peer.Holders(d, members, peer.Copies), n.isSelf)
		},
	})
	for _, e := range order {
		if n.Blobs.Room() >= room || ctx.Err() != nil {
			return
		}
		if slices.ContainsFunc(e.Claims, func(h blobs.Held) bool {
			return h.Kind == blobs.Cached && slices.Contains(busy, h.Job) && !n.Blobs.Unpinned(h.Job, e.Blob.Digest)
		}) {
			continue // another unit has pinned it meanwhile
		}
		if err := n.letGo(ctx, e); err != nil {
			n.log.Debug("keeping a blob on a full disk", "blob", e.Blob, "err", err)
		}
	}
}

func (n *Node) isSelf(m peer.Member) bool { return m.ID == n.ID() }

// letGo removes a blob, unless that might be the last copy of what a live job needs. Whoever claims it meanwhile keeps
// it.
func (n *Node) letGo(ctx context.Context, e blobs.Entry) error {
	defer n.Blobs.Doubt(e.Blob.Digest)()
	claims := make([]blobs.Claim, 0, len(e.Claims))
	for _, h := range e.Claims {
		claims = append(claims, h.Claim)
		if h.Kind == blobs.Checkpoint || n.Store.Runnable(h.Job) != nil || n.Store.Fetched(h.Job, e.Blob.Digest) {
			continue
		}
		others := peer.Sources(n.ID(), e.Blob.Digest, n.Members())
		if got := n.countHolders(ctx, h.Job, e.Blob, others[:min(len(others), maxAsked)], othersNeeded); got < othersNeeded {
			return jobs.Errorf(jobs.Unavailable, "it may be the last copy: %d others have it, %d are needed", got, othersNeeded)
		}
	}
	return n.Blobs.Drop(func(d jobs.Digest, c blobs.Claim) bool { return d == e.Blob.Digest && slices.Contains(claims, c) })
}

// countHolders asks others, one after the other, until so many say that they keep the blob for the job. Who takes nothing
// more may be about to leave, or its disk to fail.
func (n *Node) countHolders(ctx context.Context, job jobs.JobID, b jobs.Blob, others []peer.Member, enough int) int {
	count := 0
	for _, m := range others {
		if count == enough || ctx.Err() != nil {
			break
		}
		if n.isSelf(m) || m.Draining {
			continue
		}
		within, cancel := context.WithTimeout(ctx, haveTimeout)
		if have, err := n.Client.Have(within, job, []jobs.Blob{b}, m); err == nil && have[0] {
			count++
		}
		cancel()
	}
	return count
}
