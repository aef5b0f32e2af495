package collect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// FromFolder is Run for a sealed job whose reports are out of reach. It takes all units from the job's results folder, which may be
// the sink's own. If that lacks a valid result of a unit, it returns progress.ErrKeepersOff and leaves the sink alone.
func FromFolder(ctx context.Context, j *job.Job, saved *results.Folder, sink Sink) (Result, error) {
	if err := checkComplete(ctx, j, saved); err != nil {
		return Result{}, err
	}
	r := Round{Rows: results.NewRows(j.Units()), Last: true}
	r.Parameters, r.ParametersErr = j.Parameters(ctx)
	if err := sink.Begin(r); err != nil {
		return Result{}, err
	}
	result, err := copyUnits(ctx, j, saved, sink, r)
	r.Failed = err != nil
	return result, errors.Join(err, sink.End(r))
}

// checkComplete returns an error for the first unit that the folder cannot supply.
func checkComplete(ctx context.Context, j *job.Job, saved *results.Folder) error {
	refuse := func(unit uint64, reason string) error {
		return jobs.WithHint(fmt.Errorf("%w; in the results folder, unit %d %s", progress.ErrKeepersOff, unit, reason),
			"try again when those PCs are on, or submit the job again")
	}
	voided, rulings := j.Client().Voided(), j.Rulings()
	for unit := range j.Units() {
		r, err := saved.SavedResult(unit)
		switch {
		case err != nil, ctx.Err() != nil:
			return cmp.Or(context.Cause(ctx), err)
		case r == nil:
			return refuse(unit, "has no intact result that units.json lists as accepted")
		case slices.Contains(voided, r.Agent):
			return refuse(unit, "comes from a PC that was revoked")
		}
		if overruled, err := rulings.Reject(unit, r.Digest); err != nil || overruled {
			return cmp.Or(err, refuse(unit, "differs from the result that another download made final"))
		}
	}
	return nil
}

func copyUnits(ctx context.Context, j *job.Job, saved *results.Folder, sink Sink, r Round) (Result, error) {
	result := Result{Rows: r.Rows, State: j.Ended()}
	for unit := range j.Units() {
		digest, err := copyUnit(saved, sink, unit)
		switch _, refused := errors.AsType[sinkError](err); {
		case ctx.Err() != nil, refused, err != nil && connection.IsLocalError(err):
			return result, cmp.Or(context.Cause(ctx), err)
		case err != nil:
			r.Rows.Set(results.Row{Unit: unit, Status: ledger.Open, Reason: err.Error()})
			result.Undelivered = cmp.Or(result.Undelivered, jobs.Errorf(jobs.Unavailable, "unit %d: %w", unit, err))
		default:
			r.Rows.Set(results.Row{Unit: unit, Status: ledger.Accepted, Digest: digest})
		}
	}
	return result, nil
}

func copyUnit(saved *results.Folder, sink Sink, unit uint64) (jobs.Digest, error) {
	if digest, has := sink.Has(unit); has {
		return digest, nil
	}
	outcome, digest, ok := saved.ReadUnit(unit)
	if !ok {
		return digest, jobs.Errorf(jobs.Corrupt, "%s has changed while it was read", saved.UnitDir(unit))
	}
	return digest, sink.Put(unit, &results.Result{Status: ledger.Accepted, Stream: outcome, Digest: digest})
}
