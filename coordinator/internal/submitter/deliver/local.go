package deliver

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/local"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/reuse"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/upload"
)

// Cached is the source for a submission in which no unit has to run.
type Cached struct {
	Build     *upload.Build
	Selection *job.Selection
}

// Describe implements Source.
func (c Cached) Describe() Description {
	m := c.Build.Manifest
	return Description{Label: results.Job{ID: jobs.Digest(c.Build.ID()), Name: m.Name, Units: m.Units}, Created: m.Created}
}

// Fill implements Source.
func (c Cached) Fill(ctx context.Context, sink collect.Sink, _ collect.Options) (collect.Result, error) {
	return inOneRound(sink, c.Selection.Units(), c.Selection.Plan, func(rows *results.Rows) error { return restoreAll(ctx, c.Selection, sink, rows) })
}

// Inputs implements Source.
func (c Cached) Inputs(context.Context) ([]manifest.Input, error) {
	return slices.Collect(c.Selection.Plan.AllInputs()), nil
}

// inOneRound lets fill put results into a sink and set their rows.
func inOneRound(sink collect.Sink, units uint64, p results.Parameters, fill func(*results.Rows) error) (collect.Result, error) {
	round := collect.Round{Rows: results.NewRows(units), Parameters: p, Last: true}
	if err := sink.Begin(round); err != nil {
		return collect.Result{}, err
	}
	err := errors.Join(fill(round.Rows), sink.End(round))
	result := collect.Result{Rows: round.Rows, State: progress.StateDone}
	if round.Rows.Any(func(r results.Row) bool { return r.Status != ledger.Accepted }) {
		result.State = progress.StateIncomplete
	}
	return result, err
}

func restoreAll(ctx context.Context, selection *job.Selection, sink collect.Sink, rows *results.Rows) error {
	for n := range selection.Units() {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if !selection.IsReused(n) {
			continue
		}
		row, err := selection.Restore(n, reuse.Destination{Put: sink.Put, Has: sink.Has})
		if err != nil {
			return err
		}
		rows.Set(row)
	}
	return nil
}

// Local is the source that runs a job on this machine. It skips the units that the Selection reuses or, without one, that the
// sink has.
type Local struct {
	Job   *local.Job
	Label results.Job
	Pool  results.Pool
	Cores int

	// The other fields are optional.

	// Selection has the results to reuse, and saves the new ones. With Fresh, all units run, even those that the sink has.
	Selection *job.Selection
	Fresh     bool
	// OnStart receives the number of units that will run, before the program is prepared.
	OnStart func(todo uint64)
	// OnProgress receives the number of finished units and of the failed ones among them, once the program is prepared and after
	// each unit. It may be called concurrently.
	OnProgress func(done, failed uint64)
}

// Describe implements Source.
func (l *Local) Describe() Description {
	return Description{Label: l.Label, Created: l.Job.Staged.Plan.Manifest.Created}
}

// Fill implements Source.
func (l *Local) Fill(ctx context.Context, sink collect.Sink, _ collect.Options) (collect.Result, error) {
	return inOneRound(sink, l.Label.Units, l.Job.Staged.Plan, func(rows *results.Rows) error {
		todo, err := l.findMissing(ctx, sink, rows)
		if err != nil {
			return err
		}
		if l.OnStart != nil {
			l.OnStart(uint64(len(todo)))
		}
		if len(todo) == 0 {
			return nil
		}
		if err := l.Pool.Prepare(ctx, l.Job.Staged.Program); err != nil {
			return err
		}
		return l.run(ctx, todo, sink, rows)
	})
}

// Inputs implements Source.
func (l *Local) Inputs(context.Context) ([]manifest.Input, error) {
	return slices.Collect(l.Job.Staged.Plan.AllInputs()), nil
}

// findMissing sets the rows of the units that need not run, and returns the others.
func (l *Local) findMissing(ctx context.Context, sink collect.Sink, rows *results.Rows) (todo []uint64, err error) {
	if l.Selection != nil {
		if err := restoreAll(ctx, l.Selection, sink, rows); err != nil {
			return nil, err
		}
	}
	for n := range rows.Len() {
		if rows.At(n).Status == ledger.Accepted {
			continue
		}
		// If the Selection has refused a result, the sink's copy may come from a faulty PC.
		digest, has := sink.Has(n)
		has = has && (l.Selection == nil || l.Fresh)
		if has {
			rows.Set(results.Row{Unit: n, Status: ledger.Accepted, Digest: digest})
		}
		if !has || l.Fresh {
			todo = append(todo, n)
		}
	}
	return todo, nil
}

func (l *Local) run(ctx context.Context, todo []uint64, sink collect.Sink, rows *results.Rows) error {
	var done, failed atomic.Uint64
	done.Store(rows.Len() - uint64(len(todo)))
	progress := func() {
		if l.OnProgress != nil {
			l.OnProgress(done.Load(), failed.Load())
		}
	}
	progress()
	return l.Job.Run(ctx, l.Pool, todo, l.Cores, func(n uint64, r *results.Result) (err error) {
		if r.Digest, err = r.Data().Digest(); err != nil {
			return err
		}
		if err := sink.Put(n, r); err != nil {
			return err
		}
		row := results.Row{Unit: n, Status: r.Status, Digest: r.Digest}.WithFailure(r.Failure)
		if r.Failure.Failed() {
			failed.Add(1)
		}
		if rows.Set(row); l.Selection != nil {
			l.Selection.Save(n, r)
			if r.Failure.Failed() {
				l.Selection.RecordFailure(n)
			}
		}
		done.Add(1)
		progress()
		return nil
	})
}
