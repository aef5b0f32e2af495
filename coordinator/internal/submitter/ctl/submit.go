package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/sent"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
)

type submitOptions struct {
	job     string // path of job.yaml, or stdinPath
	dryRun  bool
	fresh   bool // reuse no result
	results resultsOptions
}

func newSubmitCommand(a *app) *cobra.Command {
	var o submitOptions
	var seal bool
	cmd := &cobra.Command{
		Use:   "submit job.yaml",
		Short: "Submit a job to the grid",
		Long: "submit checks a job, uploads its files, submits it to the coordinator and prints its ID. --wait follows the\n" +
			"job and downloads its results. It then seals the job, so that the agents delete its files an hour later,\n" +
			"unless you pass --seal=false. If the wait is interrupted, gridctl resume finishes it. --dry-run checks and shows\n" +
			"the job without contacting the grid.\n\n" +
			"All machines of the grid can read a job's program and data, unless its job.yaml names a group.",
		Example: "  gridctl submit tour/job.yaml --wait -d results\n" +
			"  gridctl submit tour/job.yaml --dry-run\n" +
			"  generate-job | gridctl submit -f -",
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.results.Seal = sealingOf(cmd, seal, deliver.SealSoon)
			if err := o.results.checkWaitFlags(cmd); err != nil {
				return err
			}
			if a.folder.results = o.results; o.dryRun {
				return a.dryRun(cmd.Context(), o)
			}
			if o.results.Wait && o.job != stdinPath { // The same line may bring any job on standard input.
				if resumed, err := a.offerResume(cmd.Context(), o.results.timeout); resumed || err != nil {
					return err
				}
			}
			return a.endWait(a.submit(cmd.Context(), o))
		},
	}
	fileFlag(cmd, &o.job)
	a.allowFlag(cmd)
	a.envFlag(cmd)
	a.sendFolderFlag(cmd)
	cmd.Flags().BoolVar(&o.results.Wait, "wait", false, "follow the job and get its results")
	cmd.Flags().BoolVar(&seal, sealFlag, true, "with --wait: seal the job when all its results are here")
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "show what would be submitted; submit nothing, and wait for nothing")
	freshFlag(cmd, &o.fresh)
	o.results.flags(cmd)
	a.outputFlag(cmd)
	return cmd
}

// dryRunView is a job that would be submitted, as -o json has it.
type dryRunView struct {
	*jobView
	Bundles     uint64     `json:"bundles"`
	Shards      uint32     `json:"shards"`
	Blobs       []blobView `json:"blobs"`
	UploadBytes int64      `json:"upload_bytes"` // at most: what the coordinator has is not sent
	Expires     time.Time  `json:"expires"`
}

type blobView struct {
	File   string `json:"file"` // empty: the list of inputs
	Bytes  int64  `json:"bytes"`
	Digest string `json:"digest"`
}

// dryRun shows what submit would submit.
func (a *app) dryRun(ctx context.Context, o submitOptions) error {
	loaded, err := a.checkJob(ctx, o.job)
	if err != nil {
		return err
	}
	if err := loaded.build.Manifest.Supported(); err != nil {
		return err
	}
	if err := a.narrowToChanged(ctx, loaded, o.fresh); err != nil {
		return err
	}
	build, m := loaded.build, loaded.build.Manifest
	v := dryRunView{jobView: a.newJobView(loaded), Bundles: m.Bundles(), Shards: m.Shards(), Expires: m.Expires}
	for _, f := range build.Files {
		v.Blobs = append(v.Blobs, blobView{File: f.Path, Bytes: f.Blob.Size, Digest: f.Blob.Digest.String()})
		v.UploadBytes += f.Blob.Size
	}
	until := untilText(m.Expires)
	if loaded.Spec.KeepIsDefault { // A dry run does not contact the coordinator.
		until += " if the grid allows"
	}
	a.say("nothing was submitted; it would be %s: %s, results kept until %s", m.Name, count(m.Units, "unit"), until)
	return a.show(data{value: v, rows: v.rows(a.format == formatWide), names: []string{m.Name}})
}

func (v *dryRunView) rows(wide bool) [][]string {
	rows := append(v.jobView.rows(wide),
		[]string{"bundles", fmt.Sprintf("%d in %s", v.Bundles, count(int(v.Shards), "shard"))},
		[]string{"upload", fmt.Sprintf("%s, %s at most", count(len(v.Blobs), "blob"), bytesText(v.UploadBytes))},
		[]string{"kept until", wording.Minute(v.Expires)},
	)
	if wide {
		for _, b := range v.Blobs {
			rows = append(rows, []string{"blob", fmt.Sprintf("%s, %s, %s", cmp.Or(b.File, "list of inputs"), bytesText(b.Bytes), b.Digest)})
		}
	}
	return rows
}

func (a *app) submit(ctx context.Context, o submitOptions) error {
	if err := o.results.check(); err != nil {
		return err
	}
	return within(ctx, o.results.timeout, func(ctx context.Context) error {
		loaded, err := a.prepare(ctx, o.job, draft.Submit)
		if err != nil {
			return err
		}
		if o.results.Dir = cmp.Or(o.results.Dir, defaultDir(&loaded.Spec.Job)); o.results.Wait { // Better now than when all of it was computed.
			if err := deliver.CheckDestination(o.results.Options, results.UserWritten(), true); err != nil {
				return err
			}
		}
		return a.withGrid(ctx, func(g *gridclient.Client) error { return a.submitLoaded(ctx, g, loaded, o) })
	})
}

func (a *app) submitLoaded(ctx context.Context, g *gridclient.Client, loaded *loadedJob, o submitOptions) error {
	spec := loaded.Spec
	submitted, err := job.Submit(ctx, g, loaded.Draft, job.SubmitOptions{
		Notify: a.notify, Read: a.readingProgress(ctx, spec),
		Select: func(build *manifest.Build) (*job.Selection, error) {
			return a.selectUnits(ctx, g, loaded.Draft, build, job.SelectOptions{Fresh: o.fresh})
		},
		Ask:      func(question string, unasked bool) (bool, error) { return a.askDespitePipe(ctx, question, unasked) },
		Announce: func(upload sent.Description) { a.say("sending %s", upload.Phrase) },
		Upload: func(id jobs.JobID, m *manifest.Manifest, upload func() error) error {
			if advice := loaded.Support[spec.Program].Advice; advice != "" && m.CheckpointEvery() != 0 {
				a.say("%s: %s", spec.Program, advice)
			}
			if o.results.Collect != "" {
				a.noteUnreportedEffects(m, g.Members())
			}
			a.recordSubmission(id, m, o.results, loaded)
			defer a.showBytes("uploading", g.Uploads.Bytes)()
			return a.explainUpload(upload())
		},
	})
	if err != nil {
		return err
	}
	j := submitted.Job
	if j == nil {
		return a.deliverReused(ctx, submitted, o.results, loaded)
	}
	m := j.Manifest()
	name := m.Name
	if o.results.Temporary { // Other commands print the ID on standard output.
		name = "job " + j.ID().Short()
	}
	until := untilText(m.Expires)
	if o.results.Wait && o.results.Seal.IsIntended() {
		until = "delivered, or " + until
	}
	a.say("submitted %s: %s, results kept until %s", name, count(m.Units, "unit"), until)
	switch why := submitted.Reply.GetWhy(); {
	case submitted.Reply.GetSeeded() > 0:
	case why != "":
		a.say("the job is not fully delivered to the agents yet, as when a PC has just gone to sleep, and the coordinator keeps trying: %s", why)
	default:
		a.noteNoAgent(ctx, j)
	}
	if m.VerifyPercent > 0 && !o.results.Wait {
		a.say("verify takes effect when you get the results with: gridctl results %s --wait", j.ID().Short())
	}
	return a.deliverSubmitted(ctx, j, o.results, loaded)
}

// recordSubmission saves the state that a later command needs for a job. It comes before the upload, because the process may be
// killed at any moment after that.
func (a *app) recordSubmission(id jobs.JobID, m *manifest.Manifest, o resultsOptions, loaded *loadedJob) {
	if err := results.UserWritten().SaveReview(jobs.Digest(id), loaded.Review); err != nil {
		a.say("%v", err)
	}
	if !o.Wait {
		return
	}
	if err := a.beginWait(id, m, o.Options, loaded.Spec.Dir); err != nil {
		a.warn("leave this command running, because gridctl resume could not finish it: " + err.Error())
	}
}

// explainUpload keeps a command resumable after a failed upload only if its job may run.
func (a *app) explainUpload(err error) error {
	if err == nil || a.claim == nil {
		return err
	}
	if _, mayRun := errors.AsType[*gridclient.MayRunError](err); mayRun {
		return jobs.WithHint(err, "the coordinator may have admitted it anyway; to check that and continue: %s", a.resumeCommand(a.claim.Job))
	}
	a.claim.concluded = true
	return err
}

// deliverSubmitted is the part of submit and parallel that follows the submission. loaded is nil if the command was resumed.
func (a *app) deliverSubmitted(ctx context.Context, j *job.Job, o resultsOptions, loaded *loadedJob) error {
	if !o.Temporary {
		if err := a.show(submittedData(j.ID(), j.Manifest())); err != nil || !o.Wait {
			return err
		}
	}
	return a.deliverJob(ctx, j, o, loaded)
}

// deliverReused ends a submission in which no unit has to run.
func (a *app) deliverReused(ctx context.Context, s *job.Submitted, o resultsOptions, loaded *loadedJob) error {
	m := s.Build.Manifest
	a.say("nothing was submitted, because no unit has to run")
	if a.isDocument() {
		if err := a.show(data{value: submittedView{Name: m.Name, Expires: m.Expires}}); err != nil {
			return err
		}
	}
	if !o.Wait {
		a.hint("with --wait, submit writes the results into a folder")
		return nil
	}
	d := &delivery{app: a, options: o, manifest: m, loaded: loaded, combiner: deliver.CombineLocal(s.Build, s.Selection.Plan)}
	return d.run(ctx, deliver.Cached{Build: s.Build, Selection: s.Selection}, deliver.Hooks{})
}

func freshFlag(cmd *cobra.Command, fresh *bool) {
	cmd.Flags().BoolVar(fresh, "fresh", false, "for a job with reuse: run all units, and replace their saved results")
}

// selectUnits is job.Select with its messages.
func (a *app) selectUnits(ctx context.Context, g *gridclient.Client, d *draft.Draft, build *manifest.Build, o job.SelectOptions) (*job.Selection, error) {
	o.Notify, o.Project = a.notify, job.ProjectOf(d, build)
	selection, err := job.Select(ctx, g, build, o)
	if selection != nil && !o.Fresh {
		a.say("reusing the results of %d of %s", selection.Reused(), count(selection.Units(), "unit"))
		if selection.Changes != "" {
			a.say("changed since the last run: %s", clean(selection.Changes))
		}
	}
	return selection, err
}

// narrowToChanged reduces a job to the units that a submission would run, unless there are none. It changes nothing on disk.
func (a *app) narrowToChanged(ctx context.Context, loaded *loadedJob, fresh bool) error {
	selection, err := a.selectUnits(ctx, nil, loaded.Draft, loaded.build, job.SelectOptions{Fresh: fresh, DryRun: true})
	if err != nil || selection == nil {
		return err
	}
	if len(selection.Missing) == 0 {
		a.say("no unit has to run; this is the job that --fresh would submit")
		return nil
	}
	if loaded.build, err = selection.Subset(loaded.build); err != nil {
		return err
	}
	loaded.numbers = selection.Missing
	loaded.plan, err = plan.Open(loaded.build.Manifest, loaded.build.ReadBlob)
	return err
}

// readingProgress returns a function that runs a step which reads the job's files, and shows its progress.
func (a *app) readingProgress(ctx context.Context, spec *manifest.Spec) func(action string, step func() error) error {
	var read, expected atomic.Int64
	spec.Progress = manifest.Progress{OnExpect: func(bytes int64) { expected.Add(bytes) }, OnRead: func(bytes int64) { read.Add(bytes) }}
	return func(action string, step func() error) error {
		read.Store(0)
		expected.Store(0)
		defer a.showBytes(action, func() (done, total int64) { return read.Load(), expected.Load() })()
		return draft.Interruptibly(ctx, step)
	}
}

// submittedView is a job in JSON.
type submittedView struct {
	ID      string    `json:"id"`
	Name    string    `json:"name"`
	Units   uint64    `json:"units"`
	Expires time.Time `json:"expires"`
}

func submittedData(id jobs.JobID, m *manifest.Manifest) data {
	return data{
		value:  submittedView{ID: id.String(), Name: m.Name, Units: m.Units, Expires: m.Expires},
		rows:   [][]string{{id.Short(), m.Name, count(m.Units, "unit"), "kept until " + untilText(m.Expires)}},
		narrow: 1,
		names:  []string{id.String()},
	}
}
