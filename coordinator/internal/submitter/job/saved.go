package job

import (
	"context"
	"slices"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// sealedReason is the reason in the row of a sealed job's unit that has neither a report nor a saved result.
const sealedReason = "it was finished, but its report is lost, out of reach or from a revoked PC"

// keepSaved accepts the intact result in Receiver.Fallback for a unit whose accepted result the grid does not supply. This is the
// rule that keeps a results folder from getting worse when the grid has lost reports or packs.
func (f *fetcher) keepSaved(ctx context.Context, i int) error {
	u, number := &f.Units[i], f.number(i)
	if f.to.Fallback == nil {
		return nil
	}
	saved, err := f.to.Fallback.SavedResult(number)
	if saved == nil {
		return err
	}
	if rejected, err := f.isRejected(i, saved); rejected || err != nil {
		return err
	}
	// No report of another run may lead to a download, a ruling or a release.
	*u = Unit{Unit: ledger.Unit{Status: ledger.Accepted}, Place: u.Place, Unconfirmed: true}
	f.rows[i] = results.Row{Unit: number, Status: ledger.Open}
	if f.to.DefersUnconfirmed {
		return nil
	}
	if !f.receiverHas(number, saved.Digest) {
		if err := f.to.Put(number, saved); err != nil {
			return f.skip(ctx, err, i)
		}
	}
	f.rows[i] = results.Row{Unit: number, Status: ledger.Accepted, Digest: saved.Digest}
	return nil
}

// keepSavedIfUnfetched applies keepSaved to the accepted units that were not delivered, except those that the receiver has refused.
func (f *fetcher) keepSavedIfUnfetched(ctx context.Context) error {
	for i := range f.Units {
		if u := &f.Units[i]; u.Run != nil && u.Status == ledger.Accepted && f.rows[i].Status == ledger.Open && !u.Unconfirmed && !u.refused {
			if err := f.keepSaved(ctx, i); err != nil {
				return err
			}
		}
	}
	return nil
}

// hasIrreplaceableSuccess reports whether Receiver.Fallback has an intact success of a unit that cannot run again, with no evidence
// against it. Even if units.json does not list it, the output of a failed attempt must not overwrite it.
func (f *fetcher) hasIrreplaceableSuccess(i int) (bool, error) {
	if f.ended == "" || f.to.Fallback == nil || !f.Units[i].Failure.Failed() {
		return false, nil
	}
	saved, err := f.to.Fallback.IntactResult(f.number(i))
	if saved == nil {
		return false, err
	}
	rejected, err := f.isRejected(i, saved)
	return !rejected, err
}

// isRejected reports whether the grid has evidence against a saved result.
func (f *fetcher) isRejected(i int, saved *results.Result) (bool, error) {
	if slices.Contains(f.voided, saved.Agent) {
		return true, nil
	}
	return f.rulings.Reject(f.number(i), saved.Digest)
}

// Rulings looks up the rulings of a job and of its retries.
type Rulings struct {
	job  *Job
	runs []records.Job
}

// Rulings returns a lookup for the original and for the retries that are known now.
func (j *Job) Rulings() Rulings { return Rulings{j, j.Runs()} }

// Reject reports whether a ruling names another outcome of a unit than the saved one. It needs no reports. As in Window, an
// earlier run has precedence over its retries.
func (r Rulings) Reject(number uint64, saved jobs.Digest) (bool, error) {
	j := r.job
	for i, run := range r.runs {
		index, end := j.submittedRange(number, number+1)
		if i > 0 {
			index, end = indexRange(run.Manifest.Rerun.Units, index, end)
		}
		if index == end {
			continue
		}
		var ruled jobs.Digest
		if err := j.client.Jobs.Store.WithLedger(progress.ShardOf(run, index), func(l *ledger.Ledger) { ruled = l.RuledOutcome(index) }); err != nil {
			return false, err
		}
		if !ruled.IsZero() {
			key, err := j.client.Jobs.KeyOf(j.original)
			return err == nil && ruled != key.ReportedDigest(jobs.UnitID{Job: run.ID, Unit: index}, saved), err
		}
	}
	return false, nil
}

func (f *fetcher) receiverHas(unit uint64, digest jobs.Digest) bool {
	if f.to.Has == nil {
		return false
	}
	have, ok := f.to.Has(unit)
	return ok && have == digest
}
