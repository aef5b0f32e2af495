package job

import (
	"context"
	"slices"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// sealedReason is the reason in the row of a sealed job's unit that has neither a report nor a saved result.
const sealedReason = "it was finished, but the PCs that are in reach have no valid report of it"

// keepSaved accepts the intact result in Receiver.Fallback for a unit whose accepted result the grid does not supply. This is the
// rule that keeps a results folder from getting worse when the grid has lost reports or packs.
func (f *fetcher) keepSaved(ctx context.Context, i int) error {
	u, number := &f.Units[i], f.number(i)
	if f.to.Fallback == nil {
		return nil
	}
	saved, err := f.to.Fallback.SavedResult(number)
	if saved == nil || f.isOverruled(u, saved.Agent) {
		return err
	}
	// No report of another run may lead to a download, a ruling or a release.
	*u = Unit{Unit: ledger.Unit{Status: ledger.Accepted}, Place: u.Place, Unconfirmed: true}
	if !f.receiverHas(number, saved.Digest) {
		if err := f.to.Put(number, saved); err != nil {
			f.rows[i] = results.Row{Unit: number, Status: ledger.Open}
			return f.skip(ctx, err, i)
		}
	}
	f.rows[i] = results.Row{Unit: number, Status: ledger.Accepted, Digest: saved.Digest}
	return nil
}

// keepSavedIfUnfetched applies keepSaved to the accepted units that were not delivered, except those that the receiver has refused.
func (f *fetcher) keepSavedIfUnfetched(ctx context.Context) error {
	for i := range f.Units {
		u, row := &f.Units[i], f.rows[i]
		if u.Status == ledger.Accepted && row.Status == ledger.Open && (u.Unfetched || row.Reason == notFetchedReason) {
			if err := f.keepSaved(ctx, i); err != nil {
				return err
			}
		}
	}
	return nil
}

// isOverruled reports whether the grid has evidence against a saved result, as opposed to no record of it.
func (f *fetcher) isOverruled(u *Unit, author jobs.AgentID) bool {
	switch {
	case u.Ruled, u.Status == ledger.Conflict:
		return true
	case u.Run.Manifest.Quorum > 1: // The folder does not name the other voters.
		return len(f.voided) > 0
	}
	return slices.Contains(f.voided, author)
}

func (f *fetcher) receiverHas(unit uint64, digest jobs.Digest) bool {
	if f.to.Has == nil {
		return false
	}
	have, ok := f.to.Has(unit)
	return ok && have == digest
}
