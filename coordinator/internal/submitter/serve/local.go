package serve

import (
	"context"

	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/local"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/upload"
)

// Local returns the backend that runs all jobs in one pool of so many cores on this machine. closePool ends the pool.
func Local(pool results.Pool, cores int, closePool func() error) Backend {
	return &localBackend{pool: pool, slots: cores, closePool: closePool}
}

type localBackend struct {
	pool      results.Pool
	slots     int
	closePool func() error
}

func (b *localBackend) close() error { return b.closePool() }

func (b *localBackend) cores(context.Context) int { return b.slots }

func (b *localBackend) check(ctx context.Context, file *draft.Draft) error {
	return file.CoverPlatforms(ctx, draft.ThisMachine)
}

func (b *localBackend) submit(ctx context.Context, file *draft.Draft, _ func(notice.Notice)) (servedJob, error) {
	if err := b.check(ctx, file); err != nil {
		return nil, err
	}
	var build *upload.Build
	var p *plan.Plan
	if err := await.Call(ctx, func() (err error) {
		if build, p, err = local.Build(file.Spec); err != nil {
			return err
		}
		return build.Manifest.Supported()
	}); err != nil {
		return nil, err
	}
	staged, err := local.Stage(ctx, build, p)
	if err != nil {
		return nil, err
	}
	return &localJob{backend: b, build: build, job: staged}, nil
}

func (b *localBackend) attach(_ context.Context, name string) (servedJob, error) {
	return nil, jobs.Errorf(jobs.NotFound, "no job %.80q is known: with --local, a job ends with its handle", name)
}

// localJob runs only during follow, so there is nothing to seal or cancel.
type localJob struct {
	backend *localBackend
	build   *upload.Build
	job     *local.Job
}

func (j *localJob) describe() (results.Job, string) {
	m := j.build.Manifest
	return results.Job{ID: jobs.Digest(j.build.ID()), Name: m.Name, Units: m.Units}, progress.StateRunning
}

func (j *localJob) ack(context.Context, func() error) error { return nil }
func (j *localJob) cancel(context.Context) error            { return nil }

func (j *localJob) follow(ctx context.Context, folder *results.Folder, h *handle) (string, error) {
	label, _ := j.describe()
	source := &deliver.Local{Job: j.job, Label: label, Pool: j.backend.pool, Cores: j.backend.slots}
	result, err := source.Fill(ctx, h.sink(folder), collect.Options{})
	return result.State, err
}
