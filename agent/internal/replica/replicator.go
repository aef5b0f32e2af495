package replica

import (
	"context"
	"errors"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// Replicator adds replicas. Its methods may be called concurrently.
type Replicator struct {
	Env
	Budget *Budget
}

// place sends a set from the local store to the members that should hold it, and returns their receipts. It is for callers that
// wait for the result: the transfers run in parallel and outside the budget.
func (r Replicator) place(ctx context.Context, s Set, members []peer.Member) ([]record.Envelope, error) {
	if s.isCheckpoint() {
		return r.Peers.PlaceCheckpoint(ctx, blobs.Parts{Unit: s.unit(), Blobs: s.Blobs}, members)
	}
	return r.Peers.Place(ctx, s.Claim, s.Blobs[0], members)
}

// repairOrder asks for more replicas of a set.
type repairOrder struct {
	set      Set
	missing  int
	targets  []peer.Member                   // tried in this order
	sources  func(jobs.Digest) []peer.Member // for a blob that is not stored locally
	deadline time.Time                       // for the start of a transfer
	// isObsolete is asked right before each transfer. Optional.
	isObsolete func() bool
	// keepReceipts stores the receipts of a new holder. Optional.
	keepReceipts func([]record.Envelope)
}

// repairResult is the result of a repairOrder.
type repairResult struct {
	added, failed agents
	deferred      bool // the order ended before all targets were tried
}

// repair adds replicas one at a time, within the budget.
func (r Replicator) repair(ctx context.Context, o repairOrder) (result repairResult) {
	for i, target := range o.targets {
		if len(result.added) >= o.missing {
			break
		}
		err := errDeferred
		if i == 0 || time.Now().Before(o.deadline) {
			err = r.Budget.spend(ctx, o.set.size(), o.deadline, func() error { return r.copyTo(ctx, o, target) })
		}
		switch {
		case err == nil:
			result.added = result.added.with(target.ID)
		case errors.Is(err, errDeferred):
			result.deferred = true
			return result
		default:
			r.Log.Info("cannot add a replica yet", "job", o.set.Claim.Job, "blob", o.set.Blobs[0], "to", target.ID, "err", err)
			result.failed = result.failed.with(target.ID)
		}
	}
	return result
}

// copyTo gives all blobs of a set to one agent, which may be this one.
func (r Replicator) copyTo(ctx context.Context, o repairOrder, target peer.Member) error {
	if o.isObsolete != nil && o.isObsolete() {
		return errDeferred
	}
	var keep []jobs.Digest // A holder deletes all parts of a unit's checkpoints but these.
	if o.set.isCheckpoint() {
		for _, b := range o.set.Blobs {
			keep = append(keep, b.Digest)
		}
	}
	var receipts []record.Envelope
	for _, b := range o.set.Blobs {
		if r.isSelf(target) {
			if err := r.Peers.Fetch(ctx, o.set.Claim, b, o.sources(b.Digest)); err != nil {
				return err
			}
			continue
		}
		receipt, err := r.Peers.Pass(ctx, o.set.Claim, b, o.sources(b.Digest), target, keep...)
		if err != nil {
			return err
		}
		receipts = append(receipts, receipt)
	}
	if o.keepReceipts != nil && len(receipts) > 0 {
		o.keepReceipts(receipts)
	}
	return nil
}
