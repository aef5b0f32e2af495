package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
)

const (
	// ScrubAfter is how long after its last verification a blob is read again.
	ScrubAfter = 5 * 24 * time.Hour
	// scrubRounds is the number of rounds over which a full scrub is spread. A PC that is on for eight hours in two days
	// verifies everything within a week.
	scrubRounds = 8 * 60
	// unreadableBackoff spaces the attempts to read unreadable blobs. A failing disk can stall for many seconds on each.
	unreadableBackoff = time.Hour
	// abandonedEvery is how often abandoned checkpoints are deleted.
	abandonedEvery = time.Hour
)

// scrubbing is the state of scrub and restore.
type scrubbing struct {
	lastAbandonedCheck time.Time
	lastUnreadableTry  time.Time

	mu      sync.Mutex    // guards damaged
	damaged []blobs.Entry // deleted as corrupt, or unreadable
}

func (j *Janitor) scrub(ctx context.Context) {
	j.verifyOldest(ctx)
	if now := time.Now(); now.Sub(j.lastAbandonedCheck) >= abandonedEvery {
		j.lastAbandonedCheck = now
		// The confirmed time guards against a clock that is ahead. The monotonic reading in now guards against one that was behind.
		entries := j.Local.Entries()
		old, confirmed := blobs.Abandoned(entries, now), blobs.Abandoned(entries, j.ConfirmedTime(now))
		if err := j.Store.Drop(func(d jobs.Digest, c blobs.Claim) bool { return old(d, c) && confirmed(d, c) }); err != nil {
			j.Log.Warn("cannot delete obsolete checkpoints", "err", err)
		}
	}
}

// verifyOldest reads one round's share of the blobs that are due.
func (j *Janitor) verifyOldest(ctx context.Context) {
	allowance := j.Store.Usage().Bytes / scrubRounds
	retryUnreadable := time.Since(j.lastUnreadableTry) >= unreadableBackoff
	for _, b := range j.Store.Unverified(time.Now().Add(-ScrubAfter)) {
		if allowance < 0 || ctx.Err() != nil {
			return
		}
		e, stored := j.Store.Entry(b.Digest)
		if isUnreadable := stored && e.Verified.IsZero(); isUnreadable {
			if !retryUnreadable {
				j.queueRestore(e)
				continue
			}
			j.lastUnreadableTry = time.Now()
		}
		allowance -= b.Size
		switch err := j.Store.Scrub(ctx, b.Digest); {
		case err == nil:
			j.dropSurplus(ctx, e)
		case ctx.Err() != nil:
			return
		case jobs.KindOf(err) != jobs.NotFound: // NotFound: it was deleted meanwhile.
			j.Log.Warn("a blob is corrupt or unreadable: fetching it again", "blob", b, "err", err)
			j.queueRestore(e)
		}
	}
}

// dropSurplus deletes replicas that belong on other agents, if all of those have theirs.
func (j *Janitor) dropSurplus(ctx context.Context, e blobs.Entry) {
	claims, holders := j.Policy.Surplus(e, j.situation())
	all := func(blobs.Claim) ([]peer.Member, int) { return holders, len(holders) }
	for _, c := range claims {
		err := j.dropIfConfirmed(ctx, e.Blob, []blobs.Claim{c}, all)
		if err != nil && jobs.KindOf(err) != jobs.Unavailable { // Unavailable: the replica is not surplus yet.
			j.Log.Warn("cannot remove a blob that belongs elsewhere", "blob", e.Blob, "err", err)
		}
	}
}

func (j *Janitor) queueRestore(e blobs.Entry) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !slices.ContainsFunc(j.damaged, func(o blobs.Entry) bool { return o.Blob == e.Blob && slices.Equal(o.Claims, e.Claims) }) {
		j.damaged = append(j.damaged, e)
	}
}

// restore fetches damaged blobs again under their former claims. A claim that fails is retried for as long as it is needed.
func (j *Janitor) restore(ctx context.Context) {
	j.mu.Lock()
	damaged := j.damaged
	j.damaged = nil
	j.mu.Unlock()
	deadline := time.Now().Add(roundLimit)
	for _, e := range damaged {
		var failed []blobs.Held
		for _, h := range e.Claims {
			if !j.Policy.Need(h.Claim, e.Blob.Digest).Any() {
				continue
			}
			if err := j.Budget.spend(ctx, e.Blob.Size, deadline, func() error { return j.fetch(ctx, h.Claim, e.Blob) }); err != nil {
				j.Log.Debug("cannot fetch a blob again yet", "blob", e.Blob, "err", err)
				failed = append(failed, h)
			}
		}
		if e.Claims = failed; len(failed) > 0 {
			j.queueRestore(e)
		}
	}
}
