package replica

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

const (
	// handoverTimeout ends the handover of one set if it makes no progress.
	handoverTimeout = 10 * time.Minute
	// maxHandovers bounds the sets that are handed over at once.
	maxHandovers = 4
)

// Handover replicates the needed blobs of an agent that is leaving the pool.
type Handover struct {
	replicator     Replicator
	ownCheckpoints func() ([]*records.Note, error)

	mu     sync.Mutex // guards placed
	placed map[placedBlob][]record.Envelope
}

// placedBlob identifies a blob that was handed over.
type placedBlob struct {
	unit         jobs.UnitID // only the job, unless isCheckpoint
	isCheckpoint bool
	digest       jobs.Digest
}

// NewHandover returns a Handover. ownCheckpoints lists the checkpoints that this agent has made, which are replicated already.
func NewHandover(r Replicator, ownCheckpoints func() ([]*records.Note, error)) *Handover {
	return &Handover{replicator: r, ownCheckpoints: ownCheckpoints, placed: map[placedBlob][]record.Envelope{}}
}

// Round sends the remaining blobs to members, among which this agent must be marked as draining. It returns how many blobs
// remain afterwards, and one of the errors that occurred.
func (h *Handover) Round(ctx context.Context, members []peer.Member) (remaining int, err error) {
	notes, notesErr := h.ownCheckpoints() // After an error, this agent's checkpoints are handed over too.
	own := map[jobs.UnitID]bool{}
	for _, n := range notes {
		own[n.UnitID()] = true
	}
	var work errgroup.Group
	work.SetLimit(maxHandovers)
	for _, s := range h.remaining(own) {
		work.Go(func() error { return h.place(ctx, s, members) })
	}
	err = work.Wait()
	for _, s := range h.remaining(own) { // More may have arrived meanwhile.
		remaining += len(s.Blobs)
	}
	return remaining, cmp.Or(err, notesErr)
}

// Receipts returns receipts from members for a pack, or nil if the pack is not stored here. It hands the pack over if Round has
// not: a steward demands receipts for a report even if the submitter has released its pack.
func (h *Handover) Receipts(ctx context.Context, job jobs.JobID, pack jobs.Blob, members []peer.Member) ([]record.Envelope, error) {
	s := setOf(job, blobs.Pack, pack)
	if !h.isPlaced(s) && h.replicator.Local.Vouches(job, pack.Digest) {
		if err := h.place(ctx, s, members); err != nil {
			return nil, err
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.placed[placedBlob{unit: s.unit(), digest: pack.Digest}], nil
}

func (h *Handover) place(ctx context.Context, s Set, members []peer.Member) error {
	ctx, cancel := blobs.WithStallTimeout(ctx, handoverTimeout)
	defer cancel()
	receipts, err := h.replicator.place(ctx, s, members)
	if err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, b := range s.Blobs {
		h.placed[placedBlob{s.unit(), s.isCheckpoint(), b.Digest}] = receipts
	}
	return nil
}

// remaining returns the local sets that are needed and not yet handed over.
func (h *Handover) remaining(ownCheckpoints map[jobs.UnitID]bool) []Set {
	r := h.replicator
	entries := r.Local.Entries()
	sets := append(blobSets(entries, r.Policy), newestCheckpoints(entries, r.Self, ownCheckpoints)...)
	return slices.DeleteFunc(sets, func(s Set) bool {
		// Peers accept no blob of an expired job, even if its replicas are still kept.
		return r.Policy.Jobs.Runnable(s.Claim.Job) != nil || !r.Policy.Need(s.Claim, s.digest()).Any() || h.isPlaced(s)
	})
}

func (h *Handover) isPlaced(s Set) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, b := range s.Blobs {
		if _, ok := h.placed[placedBlob{s.unit(), s.isCheckpoint(), b.Digest}]; !ok {
			return false
		}
	}
	return true
}

// blobSets returns one set for each needed blob and job, except for checkpoints. A cached blob may be the last copy.
func blobSets(entries []blobs.Entry, policy Policy) (sets []Set) {
	for _, e := range entries {
		kinds := map[jobs.JobID]blobs.Kind{}
		for _, h := range e.Claims {
			switch {
			case h.Kind == blobs.Checkpoint || !policy.Need(h.Claim, e.Blob.Digest).Any():
			case h.Kind == blobs.Pack || h.Kind == blobs.Own:
				kinds[h.Job] = blobs.Pack
			case kinds[h.Job] != blobs.Pack:
				kinds[h.Job] = blobs.Input
			}
		}
		for job, kind := range kinds {
			sets = append(sets, setOf(job, kind, e.Blob))
		}
	}
	return sets
}

// newestCheckpoints returns for each unit the parts from the author that stored one last. It omits those that self has made.
func newestCheckpoints(entries []blobs.Entry, self jobs.AgentID, madeBySelf map[jobs.UnitID]bool) (sets []Set) {
	parts := map[blobs.Claim][]jobs.Blob{}
	newest := map[jobs.UnitID]blobs.Held{}
	for _, e := range entries {
		for _, h := range e.Claims {
			unit := jobs.UnitID{Job: h.Job, Unit: h.Unit}
			if h.Kind != blobs.Checkpoint || h.Author == self && madeBySelf[unit] {
				continue
			}
			parts[h.Claim] = append(parts[h.Claim], e.Blob)
			if last, ok := newest[unit]; !ok || h.Since.After(last.Since) {
				newest[unit] = h
			}
		}
	}
	for unit, h := range newest {
		sets = append(sets, checkpointSet(self, unit, parts[h.Claim]))
	}
	return sets
}
