package collect

import (
	"context"
	"errors"
	"fmt"

	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// FromFolder is Run for a sealed job whose reports are out of reach. It takes all units from the job's results folder, which may be
// the sink's own. If that lacks a unit, it returns false and leaves the sink alone.
func FromFolder(ctx context.Context, j *job.Job, saved *results.Folder, sink Sink) (_ Result, complete bool, err error) {
	for unit := range j.Units() {
		if _, ok := saved.Verified(unit); !ok || ctx.Err() != nil {
			return Result{}, false, nil
		}
	}
	r := Round{Rows: results.NewRows(j.Units()), Last: true}
	r.Parameters, r.ParametersErr = j.Parameters(ctx)
	if err := sink.Begin(r); err != nil {
		return Result{}, true, err
	}
	for unit := uint64(0); unit < j.Units() && err == nil; unit++ {
		var digest jobs.Digest
		if digest, err = copyUnit(saved, sink, unit); err == nil {
			r.Rows.Set(results.Row{Unit: unit, Status: ledger.Accepted, Digest: digest})
		}
	}
	return Result{Rows: r.Rows, State: j.Ended()}, true, errors.Join(err, sink.End(r))
}

func copyUnit(saved *results.Folder, sink Sink, unit uint64) (jobs.Digest, error) {
	if digest, has := sink.Has(unit); has {
		return digest, nil
	}
	outcome, digest, ok := saved.ReadUnit(unit)
	if !ok {
		return digest, jobs.Errorf(jobs.Corrupt, "%s has changed while it was read", saved.UnitDir(unit))
	}
	if err := sink.Put(unit, &results.Result{Status: ledger.Accepted, Stream: outcome, Digest: digest}); err != nil {
		return digest, fmt.Errorf("unit %d: %w", unit, err)
	}
	return digest, nil
}
