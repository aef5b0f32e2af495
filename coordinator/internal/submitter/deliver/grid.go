package deliver

import (
	"context"
	"errors"
	"fmt"

	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/gridclient/publish"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/verify"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
)

// Grid is the source for a submitted job.
type Grid struct{ Job *job.Job }

// Describe implements Source.
func (g Grid) Describe() Description {
	j := g.Job
	return Description{
		Label: j.Label(), Live: j.Ended() == "", Own: j.IsOwn(), Verifies: j.Manifest().VerifyPercent > 0, Partial: j.PartialError(),
		Sealed: j.Ended() == progress.StateSealed, Created: j.Manifest().Created,
	}
}

// Fill implements Source.
func (g Grid) Fill(ctx context.Context, sink collect.Sink, o collect.Options) (collect.Result, error) {
	return collect.Run(ctx, g.Job, sink, o)
}

// fillFromFolder delivers a sealed job from a complete results folder. Without one, it returns gridErr.
func (d *delivery) fillFromFolder(ctx context.Context, sink collect.Sink, gridErr error) (err error) {
	saved := sink.Fallback()
	if own, ok := sink.(*collect.Folder); ok && results.Holds(own.Dir, own.Label.ID) {
		if saved, err = own.Open(); err != nil {
			return err
		}
	}
	grid, ok := d.source.(Grid)
	if !ok || saved == nil || !d.description.Sealed || d.options.Follow { // Follow would have printed no unit.
		return gridErr
	}
	if d.Result, err = collect.FromFolder(ctx, grid.Job, saved, sink); err == nil && d.hooks.Notify != nil {
		d.hooks.Notify(notice.Infof("using the results in %s without comparing them with the grid's records, which are out of reach", d.Dir))
	}
	return err
}

// reportUnconfirmed notifies the user of results that only the folder has, and keeps their job from being sealed. Their reports may
// be missing because of a revocation that has not reached this client, and a seal would prevent the recomputation.
func (d *delivery) reportUnconfirmed() error {
	if d.Unconfirmed == 0 {
		return nil
	}
	n := d.UnconfirmedNotice()
	if d.Steps.Seal == SealNow {
		return jobs.Errorf(jobs.Unavailable, "the job cannot be sealed yet: %s", n.Text)
	}
	d.Steps.Seal = SealNever
	if d.hooks.Notify != nil {
		d.hooks.Notify(n)
	}
	return nil
}

// Inputs implements Source.
func (g Grid) Inputs(ctx context.Context) ([]manifest.Input, error) { return g.Job.Inputs(ctx) }

// ErrNotVerified means that a verification has ended with another verdict than verify.Verified.
var ErrNotVerified = errors.New("the job is not verified")

// verifyAsWritten verifies a job as its job.yaml asks.
func verifyAsWritten(ctx context.Context, j *job.Job, onPoll func(progress.Poll)) (*job.Verification, error) {
	m := j.Manifest()
	v, err := j.Verify(ctx, job.VerifyOptions{Percent: m.VerifyPercent, Tolerance: m.Tolerance, Progress: onPoll})
	if err == nil && v.Verdict != verify.Verified {
		err = ErrNotVerified
	}
	return v, err
}

// Sealed describes what Seal has done, also after an error.
type Sealed struct {
	Verification *job.Verification // nil if none has ended
	Verifying    bool              // the error is from the verification
	Delivery     publish.Delivery
}

// Seal lets the agents delete a job whose results are all safely with its user. With verifyFirst, a job whose job.yaml has the key
// verify must pass that first. progress may be nil.
func Seal(ctx context.Context, j *job.Job, verifyFirst bool, onPoll func(progress.Poll)) (s Sealed, err error) {
	id := j.ID().Short()
	if !j.IsOwn() {
		return s, jobs.Errorf(jobs.Denied, "job %s is another submitter's, who alone can seal it", id)
	}
	if verifyFirst && j.Manifest().VerifyPercent > 0 && j.Ended() == "" {
		if s.Verification, err = verifyAsWritten(ctx, j, onPoll); err != nil {
			s.Verifying = true
			return s, explainVerdict(id, s.Verification, err)
		}
	}
	if s.Delivery, err = j.Seal(ctx); err != nil {
		return s, fmt.Errorf("seal job %s: %w", id, err)
	}
	return s, nil
}

// explainVerdict adds the verdict to ErrNotVerified for callers that do not show the verification.
func explainVerdict(id string, v *job.Verification, err error) error {
	if !errors.Is(err, ErrNotVerified) {
		return err
	}
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "job %s cannot be sealed: its verification has the verdict %q: %w", id, v.Verdict, err),
		"gridctl verify %s shows the details", id)
}
