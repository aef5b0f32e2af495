package job

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"idlegrid/agent/stage"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
)

// Parameters returns the file or parameter values of the units. It fetches them once.
func (j *Job) Parameters(ctx context.Context) (results.Parameters, error) {
	j.fetching <- struct{}{}
	defer func() { <-j.fetching }()
	switch {
	case j.parameters != nil:
	case j.reuse != nil:
		j.parameters = j.reuse.Plan
	case len(j.original.Manifest.Features) == 0: // A unit table is a feature.
		j.parameters = results.NoParameters{}
	default:
		p, err := j.fetchPlan(ctx)
		if err != nil {
			return nil, fmt.Errorf("the units' parameters are unavailable: %w", j.client.Files.ExplainLoss(j.original, err))
		}
		j.parameters = p
	}
	return j.parameters, nil
}

// Inputs returns the list of the job's input files, including those of reused units.
func (j *Job) Inputs(ctx context.Context) ([]manifest.Input, error) {
	if j.reuse != nil {
		return slices.Collect(j.reuse.Plan.AllInputs()), nil
	}
	p, err := j.fetchPlan(ctx)
	if err != nil {
		return nil, j.client.Files.ExplainLoss(j.original, err)
	}
	return slices.Collect(p.AllInputs()), nil
}

// inputFinder returns a function that looks an input up by its path. It reads the list of inputs when it is first called.
func (j *Job) inputFinder(ctx context.Context) func(path string) (jobs.Blob, error) {
	list := sync.OnceValues(func() ([]manifest.Input, error) { return j.Inputs(ctx) })
	return func(path string) (jobs.Blob, error) {
		inputs, err := list()
		if i, found := slices.BinarySearchFunc(inputs, path, func(in manifest.Input, path string) int { return strings.Compare(in.Path, path) }); found {
			return inputs[i].Blob, nil
		}
		return jobs.Blob{}, err
	}
}

func (j *Job) fetchPlan(ctx context.Context) (*plan.Plan, error) {
	m, read, err := j.client.Files.Contents(ctx, j.original)
	if err != nil {
		return nil, err
	}
	return plan.Open(m, read)
}

// MissingFileError means that no peer supplied one of the job's own files.
type MissingFileError struct{ error }

func (e MissingFileError) Unwrap() error { return e.error }

// Stage returns the original's plan, and a function that fetches its files to this machine.
func (j *Job) Stage(ctx context.Context) (*plan.Plan, stage.Fetch, error) {
	return j.client.Files.Stage(ctx, j.original, func(ctx context.Context, b jobs.Blob) (string, error) {
		if err := j.client.Files.FetchFile(ctx, j.ID(), b); err != nil {
			return "", MissingFileError{err}
		}
		return j.client.Files.Blobs.Path(b.Digest)
	})
}
