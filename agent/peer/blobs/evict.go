package blobs

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"idlegrid/jobs"
)

// CheckpointTerm is how long a unit's checkpoint is kept after its author stored the last part. It is longer than an office closes
// at the turn of the year. Checkpoints of finished units are released much earlier.
const CheckpointTerm = 16 * 24 * time.Hour

// Terms are the facts by which EvictionOrder ranks blobs. In the product, only replica.Policy supplies them.
type Terms struct {
	Self jobs.AgentID
	// Stays reports whether an input or pack must stay for that claim: placement asks this peer for it.
	Stays func(Claim, jobs.Digest) bool
	// Busy reports whether units of the job run here, or wait to.
	Busy func(jobs.JobID) bool
	// Queued reports whether units of the job may run here yet.
	Queued func(jobs.JobID) bool
	// Over reports whether the job was cancelled or sealed, and Expired whether it is past its time for certain.
	Over, Expired func(jobs.JobID) bool
	// Released reports whether a pack may go even if it is the last copy. It may be nil.
	Released func(jobs.JobID, jobs.Digest) bool
	// Unpinned reports whether the blob was needed only by units that have ended. It may be nil.
	Unpinned func(jobs.JobID, jobs.Digest) bool
}

// The eviction classes, in the order of eviction. A blob of class stays is never evicted.
const (
	stays = iota
	over
	expired
	released
	cached
	queued
	othersCheckpoint
	ownCheckpoint
)

// class returns the eviction class of one claim.
func (t Terms) class(c Claim, d jobs.Digest) int {
	results := c.isResult()
	switch {
	case results && t.Released != nil && t.Released(c.Job, d):
		return released
	case c.Kind.IsCache() && t.Unpinned != nil && t.Unpinned(c.Job, d):
		return cached
	case c.Kind == Own || t.Busy(c.Job) && (c.Kind != Checkpoint || c.Author == t.Self):
		return stays
	case !results && t.Over(c.Job):
		return over
	case !results && t.Expired(c.Job):
		return expired
	case c.Kind == Checkpoint && c.Author == t.Self:
		return ownCheckpoint
	case c.Kind == Checkpoint:
		return othersCheckpoint
	case !c.Kind.IsCache() && t.Stays(c, d):
		return stays
	case !results && t.Queued(c.Job):
		return queued
	}
	return cached
}

// unitOf identifies the checkpoint that a claim belongs to.
func unitOf(c Claim) Claim {
	return Claim{Job: c.Job, Kind: Checkpoint, Author: c.Author, Unit: c.Unit}
}

// newest returns when the newest part of each checkpoint was stored.
func newest(list []Entry) map[Claim]time.Time {
	out := map[Claim]time.Time{}
	for _, e := range list {
		for _, h := range e.Claims {
			if h.Kind == Checkpoint && h.Since.After(out[unitOf(h.Claim)]) {
				out[unitOf(h.Claim)] = h.Since
			}
		}
	}
	return out
}

// EvictionOrder returns the blobs that a full store may evict, in this order:
//
//  1. programs, inputs and checkpoints of cancelled or sealed jobs, even if placement assigns them to this peer;
//  2. those of expired jobs, then released packs;
//  3. copies that placement does not assign to this peer, the least recently used first;
//  4. among those, the programs and inputs of queued jobs, which would have to be fetched again;
//  5. checkpoints of other agents, starting with the unit whose newest part is oldest;
//  6. this peer's own checkpoints of jobs that do not run here.
//
// A blob with several claims is ranked by the one that comes last. This peer's own packs, its assigned replicas and the blobs of
// running jobs are otherwise never returned. The caller must make sure that it does not delete a last copy.
func EvictionOrder(list []Entry, t Terms) []Entry {
	type candidate struct {
		Entry
		class int
		since time.Time
	}
	var all []candidate
	checkpoints := newest(list)
	for _, e := range list {
		c := candidate{Entry: e, class: over, since: e.Used}
		for _, h := range e.Claims {
			class := t.class(h.Claim, e.Blob.Digest)
			if class == stays {
				c.class = stays
				break
			}
			since := e.Used
			if class > queued {
				since = checkpoints[unitOf(h.Claim)]
			}
			if class > c.class || class == c.class && since.After(c.since) {
				c.class, c.since = class, since
			}
		}
		if c.class != stays {
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.class, b.class), a.since.Compare(b.since), bytes.Compare(a.Blob.Digest[:], b.Blob.Digest[:]))
	})
	out := make([]Entry, 0, len(all))
	for _, c := range all {
		out = append(out, c.Entry)
	}
	return out
}

// Abandoned matches the claims of checkpoints whose author has stored no new part for CheckpointTerm.
func Abandoned(list []Entry, now time.Time) func(jobs.Digest, Claim) bool {
	checkpoints := newest(list)
	return func(_ jobs.Digest, c Claim) bool {
		at, known := checkpoints[unitOf(c)]
		return c.Kind == Checkpoint && known && now.Sub(at) > CheckpointTerm
	}
}
