package job

import (
	"context"
	"math/rand/v2"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/preflight"
	"idlegrid/coordinator/internal/submitter/gridclient/submitting"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/upload"
	gridv1 "idlegrid/proto/grid/v1"
)

// SubmitOptions configure Submit. Only Notify is required.
type SubmitOptions struct {
	// Notify receives warnings.
	Notify func(notice.Notice)
	// Select returns the units that have to run, or nil for all of them. See the function Select.
	Select func(*upload.Build) (*Selection, error)
	// Read runs a step that reads the job's files, for example to show its progress. action describes the step.
	Read func(action string, step func() error) error
	// Ask asks the user before files or values that look private are uploaded; see draft.Draft.Approve.
	Ask draft.Ask
	// Announce receives the description of the upload that is about to start.
	Announce func(sent.Description)
	// Upload runs the upload of a job with this ID and public manifest.
	Upload func(id jobs.JobID, m *manifest.Manifest, upload func() error) error
	// Withdraw is that of submitting.Options.
	Withdraw bool
}

func (o *SubmitOptions) setDefaults() {
	if o.Select == nil {
		o.Select = func(*upload.Build) (all *Selection, _ error) { return all, nil }
	}
	if o.Read == nil {
		o.Read = func(_ string, step func() error) error { return step() }
	}
	if o.Upload == nil {
		o.Upload = func(_ jobs.JobID, _ *manifest.Manifest, upload func() error) error { return upload() }
	}
}

// Submitted is the result of Submit.
type Submitted struct {
	Build     *upload.Build // with all units, and not encrypted
	Selection *Selection    // the result of SubmitOptions.Select
	// Job and Reply are nil if nothing was submitted, because no unit has to run.
	Job   *Job
	Reply *gridv1.SubmitReply
}

// submission is one call of Submit.
type submission struct {
	Submitted
	client  *gridclient.Client
	options SubmitOptions
	group   *gridv1.GroupState
	limits  preflight.Limits
}

// Submit submits a draft. It asks the coordinator for its limits, the job's group and the pool's platforms before it
// reads the job's files.
func Submit(ctx context.Context, client *gridclient.Client, d *draft.Draft, o SubmitOptions) (_ *Submitted, err error) {
	if client.Identity().Caller().Role == peer.Operator {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Denied, "this login is an operator's, and only submitters submit jobs"),
			"use a submitter's login, with --context in gridctl; gridctl context lists yours")
	}
	s := &submission{client: client, options: o}
	if s.group, err = preflight.GroupOf(ctx, client.Conn, &d.Spec.Job); err != nil {
		return nil, err
	}
	if o.Select == nil || !d.Spec.Job.Reuses() {
		s.limits, err = preflight.CheckSize(ctx, client.Conn, &d.Spec.Recipe)
	} else { // Only some of the files may be sent.
		s.limits, err = preflight.AskLimits(ctx, client.Conn)
	}
	if err != nil {
		return nil, err
	}
	s.options.setDefaults()
	if s.Build, err = s.build(ctx, d); err != nil {
		return nil, err
	}
	if s.Selection, err = s.options.Select(s.Build); err != nil {
		return nil, err
	}
	if s.Selection != nil && len(s.Selection.Missing) == 0 {
		return &s.Submitted, supersede(ctx, client, s.Selection)
	}
	changed := s.Build
	if s.Selection != nil {
		if changed, err = s.Selection.Subset(s.Build); err != nil {
			return nil, err
		}
	}
	contents := d.Contents(changed)
	contents.Machines = len(s.group.GetMachines())
	if err := d.Approve(contents, o.Notify, o.Ask); err != nil {
		return nil, err
	}
	if o.Announce != nil {
		o.Announce(sent.Describe(contents))
	}
	return &s.Submitted, s.upload(ctx, changed, d.Review)
}

func (s *submission) build(ctx context.Context, d *draft.Draft) (*upload.Build, error) {
	if err := d.CoverPlatforms(ctx, preflight.PackagePlatforms(s.client.Conn)); err != nil {
		return nil, err
	}
	if warning := s.limits.Fit(&d.Spec.Recipe); warning != "" {
		s.options.Notify(notice.Warningf("%s", warning))
	}
	if err := s.client.Jobs.LoadNewest(ctx, d.Spec.Job.Name); err != nil {
		return nil, err
	}
	created := s.client.Submitter.CreationTime(d.Spec.Job.Name)
	d.Spec.Job.Nonce = uint64(created.Nanosecond())<<32 | uint64(rand.Uint32())
	var build *upload.Build
	if err := s.options.Read("reading the job's files", func() (err error) {
		build, err = d.Spec.Build(s.client.ID(), created)
		return err
	}); err != nil {
		return nil, err // An interrupted step may still write to build.
	}
	return build, nil
}

// upload submits the units that have to run, and sets Job and Reply.
func (s *submission) upload(ctx context.Context, changed *upload.Build, review *unsent.Review) (err error) {
	action, o := "packing small files", s.options
	if s.group != nil {
		action = "encrypting the job's files"
	}
	var final submitting.Submission
	if err := o.Read(action, func() (err error) {
		final, err = s.finalBuild(ctx, changed)
		return err
	}); err != nil {
		return err
	}
	for _, warning := range preflight.GroupWarnings(s.group) {
		o.Notify(notice.Warningf("%s", warning))
	}
	if review != nil { // It is saved first, because the process may be killed at any moment of the upload.
		if err := provenance.UserStore().SaveReview(jobs.Digest(final.ID()), review); err != nil {
			o.Notify(notice.Infof("%v", err))
		}
	}
	err = o.Upload(final.ID(), final.Manifest, func() (err error) {
		s.Reply, err = s.client.Submitter.Submit(ctx, final.Payload, submitting.SourcesOf(final.Build), submitting.Options{Withdraw: o.Withdraw})
		return err
	})
	if err := final.RemoveFiles(); err != nil {
		o.Notify(notice.Warningf("%v", err))
	}
	if err != nil {
		return err
	}
	return s.open(final.ID())
}

// open sets Job. It knows the job's parameters and reused results without fetching or loading them.
func (s *submission) open(id jobs.JobID) error {
	run, err := s.client.Jobs.Store.Job(id)
	if err != nil {
		return err
	}
	s.Job = newJob(s.client, run, Options{Notify: s.options.Notify})
	s.Job.reuse = s.Selection
	if s.Selection == nil {
		if p, err := plan.Open(s.Build.Manifest, s.Build.ReadBlob); err == nil { // Otherwise Parameters fetches it.
			s.Job.parameters = p
		}
	}
	return nil
}

// finalBuild returns the job to submit. If it reuses results, finalBuild records how the new ones complete them.
func (s *submission) finalBuild(ctx context.Context, changed *upload.Build) (submitting.Submission, error) {
	final, err := s.client.Submitter.ForSubmission(ctx, changed, s.group)
	if err != nil || s.Selection == nil {
		return final, err
	}
	return final, s.Selection.Record(final.ID(), s.Build)
}
