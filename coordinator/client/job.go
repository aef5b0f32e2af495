package client

import (
	"context"
	"errors"
	"time"

	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// Job is a submitted job together with its retries. It can be used until its Client is closed.
type Job struct {
	client *Client
	job    *job.Job
}

// Progress counts the units of a job. Those that are neither accepted nor failed have no result.
type Progress struct {
	Units, Accepted, Failed uint64
	// Partial is set if the job reuses results that are on another machine. The counts and results then have only the units that
	// ran, numbered from 0.
	Partial bool
}

// Complete reports whether every unit is accepted. A partial job is never complete.
func (p Progress) Complete() bool { return p.Accepted == p.Units && !p.Partial }

func (p *Progress) add(status ledger.Status) {
	p.Units++
	switch status {
	case ledger.Accepted:
		p.Accepted++
	case ledger.Failed:
		p.Failed++
	default: // still open, or ended with its job
	}
}

// RetryOptions are new limits for retried units. A zero value keeps the previous limit.
type RetryOptions struct {
	Memory  uint64 // bytes, a multiple of 64 KiB
	Timeout time.Duration
}

// ID returns the job's ID.
func (j *Job) ID() jobs.JobID { return j.job.ID() }

// Progress returns the current counts. It fetches the records of all units, so use Wait instead of polling it quickly.
// If some of those records are on sleeping PCs, it wakes them, which may take minutes. If they stay out of reach, the error is of
// kind jobs.Unavailable.
func (j *Job) Progress(ctx context.Context) (p Progress, err error) {
	if err := j.job.Refresh(ctx); err != nil {
		return p, err
	}
	p.Partial = j.job.Partial()
	err = j.job.EachUnit(ctx, func(_ uint64, u job.Unit) { p.add(u.Status) })
	return p, err
}

// Wait returns when no more units will run. It keeps waiting while the grid is unreachable. Failed units are not an error:
// check Progress.Complete.
func (j *Job) Wait(ctx context.Context) (Progress, error) {
	if err := j.job.Await(ctx); err != nil {
		return Progress{}, err
	}
	return j.Progress(ctx)
}

// Download adds the finished units to a results folder, syncs it to disk and counts the units in it. It does not run the combine
// step. If an accepted result cannot be fetched, the others are written and the error is of kind jobs.Unavailable.
// If the results have a risk that is not accepted, they are written and the error is of kind jobs.Denied.
func (j *Job) Download(ctx context.Context, dir string) (p Progress, err error) {
	if err := j.job.Refresh(ctx); err != nil {
		return p, err
	}
	report, err := deliver.Run(ctx, deliver.Grid{Job: j.job}, deliver.Options{Dir: dir, Partial: true, Sync: true, AcceptRisks: j.client.accepted.Names}, j.hooks())
	if err := j.conclude(report, err); err != nil {
		return p, err
	}
	p.Partial = j.job.Partial()
	for row := range report.Rows.All() {
		p.add(row.Status)
	}
	return p, report.Undelivered
}

func (j *Job) hooks() deliver.Hooks {
	adviser := &draft.Adviser{Form: draft.FileForm}
	adviser.Group = j.job.Manifest().Group.NameOrEmpty()
	return deliver.Hooks{Notify: j.client.notify, Written: provenance.UserStore(), Adviser: adviser}
}

// conclude reports the notes of a delivery, and returns its error with the hints of any risks.
func (j *Job) conclude(report *deliver.Report, err error) error {
	for _, n := range report.Notes {
		j.client.notify(n)
	}
	if withheld, isRisk := errors.AsType[*risk.Error](err); isRisk {
		withheld.Consequence = "do not use this job's output"
		return withheld.WithOverride("to use the results anyway, " + j.client.accepted.Remedy(withheld.Risks))
	}
	return err
}

// Retry reruns the failed units with their original parameters and random seeds, and returns their number.
func (j *Job) Retry(ctx context.Context, o RetryOptions) (units uint64, err error) {
	if err := j.job.Refresh(ctx); err != nil {
		return 0, err
	}
	retries, err := j.job.Retry(ctx, job.Limits(o))
	for _, r := range retries {
		units += r.Manifest.Units
	}
	return units, err
}

// Cancel stops the job permanently. Its results can be fetched for another hour.
func (j *Job) Cancel(ctx context.Context) error {
	if err := j.job.Refresh(ctx); err != nil {
		return err
	}
	_, err := j.job.Cancel(ctx)
	return err
}

// Seal lets the agents delete a complete job's files and results an hour later. Call it when the results are stored safely.
// A job whose job.yaml has the key verify is verified first, which runs some units again.
func (j *Job) Seal(ctx context.Context) error {
	p, err := j.Progress(ctx)
	if err != nil {
		return err
	}
	if err := j.job.PartialError(); err != nil {
		return err
	}
	if !p.Complete() {
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "job %s cannot be sealed: %d of %d units are accepted", j.ID().Short(), p.Accepted, p.Units),
			"wait for it, retry it or cancel it")
	}
	_, err = deliver.Seal(ctx, j.job, true, nil)
	return err
}
