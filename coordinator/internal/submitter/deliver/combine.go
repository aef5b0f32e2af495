package deliver

import (
	"context"
	"errors"
	"fmt"

	"idlegrid/agent/stage"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/local"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/upload"
)

// Combiner runs a combine step on a results folder. If the step itself fails, it returns both its output and an error.
type Combiner func(context.Context, *results.Folder) (*Combined, error)

// Combined is the result of a combine step.
type Combined struct {
	*results.Result
	Dir   string
	Files []string // the paths of its files on disk
}

// CombineLocal returns the combine step of a job whose files are on this machine, or nil if it has none.
func CombineLocal(build *upload.Build, p *plan.Plan) Combiner {
	if build.Manifest.Combine == nil {
		return nil
	}
	return func(ctx context.Context, folder *results.Folder) (*Combined, error) {
		return runCombine(ctx, folder, p, local.Fetch(build))
	}
}

// CombineSubmitted returns the combine step of a submitted job, or nil if it has none.
func CombineSubmitted(j *job.Job) Combiner {
	if j.Manifest().Combine == nil {
		return nil
	}
	return func(ctx context.Context, folder *results.Folder) (combined *Combined, _ error) {
		p, fetch, err := j.Stage(ctx)
		if err == nil {
			combined, err = runCombine(ctx, folder, p, fetch)
		}
		if !errors.As(err, &job.MissingFileError{}) {
			return combined, err
		}
		if r, ok := folder.ReadCombined(); ok && j.Ended() == progress.StateSealed {
			return describeCombined(folder, r) // The grid has deleted the program, but its earlier output is here.
		}
		return nil, fmt.Errorf("fetch the %w", err)
	}
}

func runCombine(ctx context.Context, folder *results.Folder, p *plan.Plan, fetch stage.Fetch) (_ *Combined, err error) {
	pool, closePool, err := local.NewPool(1, nil)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, closePool()) }()
	program, unit, err := stage.Combine(ctx, pool, p, fetch)
	if jobs.KindOf(err) == jobs.Unsupported {
		return nil, jobs.WithHint(fmt.Errorf("combine: %w", err), "the units' results are saved: run the combine script yourself in the results folder")
	} else if err != nil {
		return nil, err
	}
	r, err := folder.Combine(ctx, pool, results.Combine{Program: *program, Unit: *unit, Platform: local.Platform()})
	if err != nil {
		return nil, err
	}
	return describeCombined(folder, r)
}

func describeCombined(folder *results.Folder, r *results.Result) (*Combined, error) {
	c := &Combined{Result: r, Dir: folder.Combined()}
	if r.Failure.Failed() {
		return c, jobs.WithHint(jobs.Errorf(jobs.Internal, "combine failed: %s", r.Failure), "the units' results stay; its output is in %s", c.Dir)
	}
	for _, f := range r.Outcome.Files {
		c.Files = append(c.Files, folder.CombinedFile(f.Path))
	}
	return c, nil
}
