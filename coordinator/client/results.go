package client

import (
	"cmp"
	"context"

	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// Result is the result of one finished unit.
type Result struct {
	Unit       uint64            // counted from 0
	Parameters map[string]string // the unit's file or parameter values
	Failure    jobs.Failure      // zero if the unit is accepted
	// Outcome has the exit code, output and files. Their data can be read only until the callback returns.
	Outcome *record.OutcomeStream
}

// Results calls visit for each finished unit, one call at a time and in no particular order. An error from visit stops it and
// is returned. If an accepted result cannot be fetched, the others are visited and the error is of kind jobs.Unavailable.
// For a partial job, the units that ran are visited and the error is of kind jobs.NotFound; see Progress.Partial.
// If the results have a risk that is not accepted, all are visited and the error is of kind jobs.Denied.
//
// Once all results of an ended job were visited, the coordinator sends no mail about it, unless the job is partial. Reporting that
// takes up to two seconds if the coordinator is unreachable. Stream does the same, and Download does so for a partial job too.
func (j *Job) Results(ctx context.Context, visit func(Result) error) error {
	if err := j.job.Refresh(ctx); err != nil {
		return err
	}
	return j.visitAll(ctx, collect.Now, visit)
}

// Stream is Results for a job that is still running. It visits each unit once, soon after that is accepted or has failed, and
// returns when all units were visited or no more will run. It keeps waiting while the grid or a result is unreachable, and while
// lost results are recomputed. All streams of a Client share one poll loop.
func (j *Job) Stream(ctx context.Context, visit func(Result) error) error {
	return j.visitAll(ctx, collect.Delivered, visit)
}

func (j *Job) visitAll(ctx context.Context, until collect.Until, visit func(Result) error) error {
	hooks := j.hooks()
	hooks.OnUnit = func(unit uint64, p results.Parameters, r *results.Result) error {
		return visit(Result{Unit: unit, Parameters: byName(p, unit), Failure: r.Failure, Outcome: r.Data()})
	}
	report, err := deliver.Visit(ctx, deliver.Grid{Job: j.job}, until, j.client.accepted.Names, hooks)
	return cmp.Or(j.conclude(report, err), report.Undelivered, j.job.PartialError())
}

func byName(p results.Parameters, unit uint64) map[string]string {
	named, values := map[string]string{}, p.Values(unit)
	for i, name := range p.Columns() {
		named[name] = values[i]
	}
	return named
}
