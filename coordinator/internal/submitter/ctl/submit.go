package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/pending"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/sent"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
)

type submitOptions struct {
	source  jobSource
	fresh   bool // reuse no result
	results resultsOptions
}

// submission is one command that submits a job.
type submission struct {
	con   *Console
	login *Login
	submitOptions
	invocation invocation
	claim      *pending.Claim // set once the command can be resumed
}

func newSubmitCommand(con *Console, login *Login, commandLine []string) *cobra.Command {
	var o submitOptions
	var seal, isDryRun bool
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
			if o.source.results, o.results.allow = o.results.Options, o.source.allow; isDryRun {
				return dryRun(cmd.Context(), con, login, o.source, o.fresh)
			}
			invocation := newInvocation(commandLine, "")
			if o.results.Wait && o.source.Path != draft.Stdin { // The same line may bring any job on standard input.
				if resumed, err := offerResume(cmd.Context(), con, login, invocation, o.results.timeout); resumed || err != nil {
					return err
				}
			}
			return runSubmit(cmd.Context(), con, login, invocation, o)
		},
	}
	o.source.fileFlags(cmd)
	cmd.Flags().BoolVar(&o.results.Wait, "wait", false, "follow the job and get its results")
	cmd.Flags().BoolVar(&seal, sealFlag, true, "with --wait: seal the job when all its results are here")
	cmd.Flags().BoolVar(&isDryRun, "dry-run", false, "show what would be submitted; submit nothing, and wait for nothing")
	freshFlag(cmd, &o.fresh)
	o.results.flags(cmd)
	outputFlag(cmd, &con.format)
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
func dryRun(ctx context.Context, con *Console, login *Login, source jobSource, fresh bool) error {
	loaded, err := checkJob(ctx, con, login, source)
	if err != nil {
		return err
	}
	if err := loaded.build.Manifest.Supported(); err != nil {
		return err
	}
	if err := narrowToChanged(ctx, con, loaded, fresh); err != nil {
		return err
	}
	build, m := loaded.build, loaded.build.Manifest
	v := dryRunView{jobView: newJobView(con, loaded), Bundles: m.Bundles(), Shards: m.Shards(), Expires: m.Expires}
	for _, f := range build.Files {
		v.Blobs = append(v.Blobs, blobView{File: f.Path, Bytes: f.Blob.Size, Digest: f.Blob.Digest.String()})
		v.UploadBytes += f.Blob.Size
	}
	until := untilText(m.Expires)
	if loaded.Spec.KeepIsDefault { // A dry run does not contact the coordinator.
		until += " if the grid allows"
	}
	con.say("nothing was submitted; it would be %s: %s, results kept until %s", m.Name, program.Count(m.Units, "unit"), until)
	return con.show(data{value: v, rows: v.rows(con.format == formatWide), names: []string{m.Name}})
}

func (v *dryRunView) rows(wide bool) [][]string {
	rows := append(v.jobView.rows(wide),
		[]string{"bundles", fmt.Sprintf("%d in %s", v.Bundles, program.Count(int(v.Shards), "shard"))},
		[]string{"upload", fmt.Sprintf("%s, %s at most", program.Count(len(v.Blobs), "blob"), bytesText(v.UploadBytes))},
		[]string{"kept until", wording.Minute(v.Expires)},
	)
	if wide {
		for _, b := range v.Blobs {
			rows = append(rows, []string{"blob", fmt.Sprintf("%s, %s, %s", cmp.Or(b.File, "list of inputs"), bytesText(b.Bytes), b.Digest)})
		}
	}
	return rows
}

// runSubmit submits a job, and delivers its results if the options ask for that.
func runSubmit(ctx context.Context, con *Console, login *Login, invocation invocation, o submitOptions) error {
	if err := o.results.check(); err != nil {
		return err
	}
	s := &submission{con: con, login: login, submitOptions: o, invocation: invocation}
	err := within(ctx, o.results.timeout, s.run)
	return endDelivery(con, login, s.claim, &o.results, err)
}

func (s *submission) run(ctx context.Context) error {
	loaded, err := prepare(ctx, s.con, s.login, s.source, draft.Submit)
	if err != nil {
		return err
	}
	if s.results.Dir = cmp.Or(s.results.Dir, deliver.DefaultDir(&loaded.Spec.Job)); s.results.Wait { // Better now than when all of it was computed.
		if err := deliver.CheckDestination(s.results.Options, results.UserWritten(), true); err != nil {
			return err
		}
	}
	return s.login.withGrid(ctx, func(g *gridclient.Client) error { return s.submitDraft(ctx, g, loaded.Draft) })
}

func (s *submission) submitDraft(ctx context.Context, g *gridclient.Client, d *draft.Draft) error {
	spec := d.Spec
	submitted, err := job.Submit(ctx, g, d, job.SubmitOptions{
		Notify: s.con.notify, Read: readingProgress(ctx, s.con, spec),
		Select: func(build *manifest.Build) (*job.Selection, error) {
			return selectUnits(ctx, s.con, g, d, build, job.SelectOptions{Fresh: s.fresh})
		},
		Ask:      func(question string, unasked bool) (bool, error) { return s.con.askDespitePipe(ctx, question, unasked) },
		Announce: func(upload sent.Description) { s.con.say("sending %s", upload.Phrase) },
		Upload: func(id jobs.JobID, m *manifest.Manifest, upload func() error) error {
			if advice := d.Support[spec.Program].Advice; advice != "" && m.CheckpointEvery() != 0 {
				s.con.say("%s: %s", spec.Program, advice)
			}
			if s.results.Collect != "" {
				noteUnreportedEffects(s.con, m, g.Members())
			}
			if s.results.Wait { // The record comes first, because the process may be killed at any moment of the upload.
				s.claim = beginWait(s.con, s.login, s.invocation, id, m, &s.results, spec.Dir)
			}
			defer s.con.showBytes("uploading", g.Uploads.Bytes)()
			return s.explainUpload(upload())
		},
	})
	if err != nil {
		return err
	}
	j := submitted.Job
	if j == nil {
		return s.deliverReused(ctx, submitted, d)
	}
	m := j.Manifest()
	name := m.Name
	if s.results.Temporary { // Other commands print the ID on standard output.
		name = "job " + j.ID().Short()
	}
	until := untilText(m.Expires)
	if s.results.Wait && s.results.Seal.IsIntended() {
		until = "delivered, or " + until
	}
	s.con.say("submitted %s: %s, results kept until %s", name, program.Count(m.Units, "unit"), until)
	switch why := submitted.Reply.GetWhy(); {
	case submitted.Reply.GetSeeded() > 0:
	case why != "":
		s.con.say("the job is not fully delivered to the agents yet, as when a PC has just gone to sleep, and the coordinator keeps trying: %s", why)
	default:
		noteNoAgent(ctx, s.con, j)
	}
	if m.VerifyPercent > 0 && !s.results.Wait {
		s.con.say("verify takes effect when you get the results with: gridctl results %s --wait", j.ID().Short())
	}
	return deliverSubmitted(ctx, s.con, s.login, j, request{options: s.results, draft: d, claim: s.claim})
}

// explainUpload keeps a command resumable after a failed upload only if its job may run.
func (s *submission) explainUpload(err error) error {
	if err == nil || s.claim == nil {
		return err
	}
	if _, mayRun := errors.AsType[*gridclient.MayRunError](err); mayRun {
		return jobs.WithHint(err, "the coordinator may have admitted it anyway; to check that and continue: %s", s.login.resumeCommand(s.claim.Job))
	}
	s.claim.Concluded = true
	return err
}

// deliverReused ends a submission in which no unit has to run.
func (s *submission) deliverReused(ctx context.Context, submitted *job.Submitted, d *draft.Draft) error {
	m := submitted.Build.Manifest
	s.con.say("nothing was submitted, because no unit has to run")
	if s.con.isDocument() {
		if err := s.con.show(data{value: submittedView{Name: m.Name, Expires: m.Expires}}); err != nil {
			return err
		}
	}
	if !s.results.Wait {
		s.con.hint("with --wait, submit writes the results into a folder")
		return nil
	}
	r := request{options: s.results, draft: d, combiner: deliver.CombineLocal(submitted.Build, submitted.Selection.Plan)}
	_, err := deliverLocal(ctx, s.con, deliver.Cached{Build: submitted.Build, Selection: submitted.Selection}, m, r, deliver.Hooks{})
	return err
}

// deliverSubmitted prints the ID of a job that was just submitted, and then is deliverJob if the command waits.
func deliverSubmitted(ctx context.Context, con *Console, login *Login, j *job.Job, r request) error {
	if !r.options.Temporary { // Otherwise standard output is for the units' output.
		if err := con.show(submittedData(j.ID(), j.Manifest())); err != nil || !r.options.Wait {
			return err
		}
	}
	return deliverJob(ctx, con, login, j, r)
}

func freshFlag(cmd *cobra.Command, fresh *bool) {
	cmd.Flags().BoolVar(fresh, "fresh", false, "for a job with reuse: run all units, and replace their saved results")
}

// selectUnits is job.Select with its messages.
func selectUnits(ctx context.Context, con *Console, g *gridclient.Client, d *draft.Draft, build *manifest.Build, o job.SelectOptions) (*job.Selection, error) {
	o.Notify, o.Project = con.notify, job.ProjectOf(d, build)
	selection, err := job.Select(ctx, g, build, o)
	if selection != nil && !o.Fresh {
		con.say("reusing the results of %d of %s", selection.Reused(), program.Count(selection.Units(), "unit"))
		if selection.Changes != "" {
			con.say("changed since the last run: %s", selection.Changes)
		}
	}
	return selection, err
}

// narrowToChanged reduces a job to the units that a submission would run, unless there are none. It changes nothing on disk.
func narrowToChanged(ctx context.Context, con *Console, loaded *loadedJob, fresh bool) error {
	selection, err := selectUnits(ctx, con, nil, loaded.Draft, loaded.build, job.SelectOptions{Fresh: fresh, DryRun: true})
	if err != nil || selection == nil {
		return err
	}
	if len(selection.Missing) == 0 {
		con.say("no unit has to run; this is the job that --fresh would submit")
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
func readingProgress(ctx context.Context, con *Console, spec *manifest.Spec) func(action string, step func() error) error {
	var read, expected atomic.Int64
	spec.Progress = manifest.Progress{OnExpect: func(bytes int64) { expected.Add(bytes) }, OnRead: func(bytes int64) { read.Add(bytes) }}
	return func(action string, step func() error) error {
		read.Store(0)
		expected.Store(0)
		defer con.showBytes(action, func() (done, total int64) { return read.Load(), expected.Load() })()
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
		rows:   [][]string{{id.Short(), m.Name, program.Count(m.Units, "unit"), "kept until " + untilText(m.Expires)}},
		narrow: 1,
		names:  []string{id.String()},
	}
}
