package serve

import (
	"cmp"
	"context"
	"errors"

	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/preflight"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/timing"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/notice"
)

// Grid returns the backend that submits jobs to a grid. It takes over the client.
func Grid(client *gridclient.Client) Backend { return &gridBackend{client: client} }

type gridBackend struct {
	client *gridclient.Client
}

func (b *gridBackend) close() error { return b.client.Close() }

func (b *gridBackend) cores(ctx context.Context) int {
	return preflight.NativeCores(ctx, b.client.Conn)
}

func (b *gridBackend) check(ctx context.Context, file *draft.Draft) error {
	if err := b.client.RefreshPool(ctx); err != nil {
		return err
	}
	if _, err := preflight.GroupOf(ctx, b.client.Conn, &file.Spec.Job); err != nil {
		return err
	}
	// Results of earlier jobs can be read without the coordinator.
	if err := preflight.FitDefaultLimits(ctx, b.client.Conn, &file.Spec.Job); err != nil && jobs.KindOf(err) != jobs.Unavailable {
		return err
	}
	return file.CoverPlatforms(ctx, preflight.PackagePlatforms(b.client.Conn))
}

func (b *gridBackend) submit(ctx context.Context, file *draft.Draft, notify func(notice.Notice)) (servedJob, error) {
	if err := b.client.RefreshPool(ctx); err != nil {
		return nil, err
	}
	file.Spec.Job.NoMail = true
	submitted, err := job.Submit(ctx, b.client, file, job.SubmitOptions{
		Notify: notify, Withdraw: true,
		Read: func(_ string, step func() error) error { return await.Call(ctx, step) },
	})
	if err != nil {
		return nil, err
	}
	return &gridJob{submitted.Job, progress.StateRunning}, nil
}

func (b *gridBackend) attach(ctx context.Context, name string) (servedJob, error) {
	if err := b.client.RefreshPool(ctx); err != nil {
		return nil, err
	}
	j, err := job.Open(ctx, b.client, name, job.Options{})
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(j.CheckReadable(), j.PartialError()); err != nil {
		return nil, err
	}
	return &gridJob{j, j.Status(ctx).State}, nil
}

type gridJob struct {
	job   *job.Job
	state string // when the handle was opened
}

func (j *gridJob) describe() (results.Job, string) { return j.job.Label(), j.state }

func (j *gridJob) follow(ctx context.Context, folder *results.Folder, h *handle) (string, error) {
	waiting := &waitReporter{send: h.sendWaiting}
	var shown timing.Filter
	onStatus := func(ctx context.Context, s job.Status) {
		s = waiting.update(ctx, s)
		for _, n := range shown.Fresh(s.TimingNotices(true)) {
			h.sendTiming(n)
		}
	}
	result, err := collect.Run(ctx, j.job, h.sink(folder), collect.Options{Until: collect.Delivered, Notify: h.notify, OnStatus: onStatus})
	if err != nil || result.Undelivered == nil {
		return result.State, err
	}
	// Only done and incomplete promise a result for every unit.
	if result.State == progress.StateDone || result.State == progress.StateIncomplete {
		return result.State, result.Undelivered
	}
	h.notify(notice.Infof("not all results can be fetched: %v", result.Undelivered))
	return result.State, nil
}

func (j *gridJob) ack(ctx context.Context, flush func() error) error {
	if j.job.Status(ctx); j.job.Ended() != "" { // Status learns whether another handle has ended it.
		return nil
	}
	complete := true
	err := j.job.EachUnit(ctx, func(_ uint64, u job.Unit) { complete = complete && u.Status == ledger.Accepted })
	if err == nil && !complete {
		return errors.Join(flush(), j.cancel(ctx))
	}
	if err == nil {
		err = flush()
	}
	if err == nil {
		_, err = deliver.Seal(ctx, j.job, true, nil)
	}
	return j.explain(err, "it is not sealed")
}

func (j *gridJob) cancel(ctx context.Context) error {
	if j.job.Ended() != "" {
		return nil
	}
	_, err := j.job.Cancel(ctx)
	return j.explain(err, "it may still run")
}

// explain names the job in an error that leaves it live.
func (j *gridJob) explain(err error, consequence string) error {
	if err == nil || jobs.HintOf(err) != "" {
		return err
	}
	return jobs.WithHint(err, "%s: gridctl cancel %s ends the job", consequence, j.job.ID().Short())
}
