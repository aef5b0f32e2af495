package submit

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"sync/atomic"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/delivery"
	"idlegrid/coordinator/internal/submitter/ctl/jobview"
	"idlegrid/coordinator/internal/submitter/ctl/load"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/ctl/resume"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/submitting"
	"idlegrid/coordinator/internal/submitter/gridclient/waiting"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/pending"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/upload"
)

type submitOptions struct {
	source  load.Source
	fresh   bool // reuse no result
	results delivery.Options
}

// submission is one command that submits a job.
type submission struct {
	con   *console.Console
	login *logins.Login
	submitOptions
	invocation resume.Invocation
	claim      *pending.Claim // set once the command can be resumed
}

// NewSubmitCommand returns gridctl submit.
func NewSubmitCommand(con *console.Console, login *logins.Login, commandLine []string) *cobra.Command {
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
			o.results.Seal = delivery.SealingOf(cmd, seal, deliver.SealSoon)
			if err := o.results.CheckWaitFlags(cmd); err != nil {
				return err
			}
			if o.source.Results, o.results.Allow = o.results.Options, o.source.Allow; isDryRun {
				return load.DryRun(cmd.Context(), con, login, o.source, o.fresh)
			}
			invocation := resume.NewInvocation(commandLine, "")
			if o.results.Wait && o.source.Path != draft.Stdin { // The same line may bring any job on standard input.
				if resumed, err := resume.Offer(cmd.Context(), con, login, invocation, o.results.Timeout); resumed || err != nil {
					return err
				}
			}
			return runSubmit(cmd.Context(), con, login, invocation, o)
		},
	}
	o.source.AddFileFlags(cmd)
	cmd.Flags().BoolVar(&o.results.Wait, "wait", false, "follow the job and get its results")
	cmd.Flags().BoolVar(&seal, delivery.SealFlag, true, "with --wait: seal the job when all its results are here")
	cmd.Flags().BoolVar(&isDryRun, "dry-run", false, "show what would be submitted; submit nothing, and wait for nothing")
	load.FreshFlag(cmd, &o.fresh)
	o.results.AddFlags(cmd)
	cmdline.OutputFlag(cmd, &con.Format)
	return cmd
}

// runSubmit submits a job, and delivers its results if the options ask for that.
func runSubmit(ctx context.Context, con *console.Console, login *logins.Login, invocation resume.Invocation, o submitOptions) error {
	if err := cmp.Or(cmdline.CheckTimeout(o.results.Timeout), o.results.Options.Check()); err != nil {
		return err
	}
	s := &submission{con: con, login: login, submitOptions: o, invocation: invocation}
	err := cmdline.Within(ctx, o.results.Timeout, s.run)
	return delivery.End(con, login, s.claim, &o.results, err)
}

func (s *submission) run(ctx context.Context) error {
	loaded, err := load.Prepare(ctx, s.con, s.login, s.source, draft.Submit)
	if err != nil {
		return err
	}
	s.results.Collect = s.results.InRootOf(loaded.Review).Collect                                    // A resumed command may lack the review.
	if s.results.Dir = cmp.Or(s.results.Dir, deliver.DefaultDir(&loaded.Spec.Job)); s.results.Wait { // Better now than when all of it was computed.
		if err := s.checkRunning(); err != nil {
			return err
		} else if err := s.results.CheckClashes(ctx, s.con, loaded, true); err != nil {
			return err
		}
	}
	return s.login.WithGrid(ctx, func(g *gridclient.Client) error { return s.submitDraft(ctx, g, loaded) })
}

// checkRunning refuses a results folder for which another command waits. That folder is empty until its first unit ends.
func (s *submission) checkRunning() error {
	store, err := s.login.PendingStore()
	if err != nil || s.results.Replace {
		return nil //nolint:nilerr // The submission reports a missing login.
	}
	listing, _ := store.List() // resume.Offer has reported the records that cannot be read.
	for _, r := range listing.Running {
		if dir, err := filepath.Abs(s.results.Dir); err == nil && dir == r.Results {
			return jobs.WithHint(jobs.Errorf(jobs.Exists, "%s will get the results of job %s, for which another gridctl waits", s.results.Dir, r.Job.Short()),
				"choose another folder with -d")
		}
	}
	return nil
}

func (s *submission) submitDraft(ctx context.Context, g *gridclient.Client, d *draft.Draft) error {
	spec := d.Spec
	submitted, err := job.Submit(ctx, g, d, job.SubmitOptions{
		Notify: s.con.Notify, Read: readingProgress(ctx, s.con, spec),
		Select: func(build *upload.Build) (*job.Selection, error) {
			return load.SelectUnits(ctx, s.con, g, d, build, job.SelectOptions{Fresh: s.fresh})
		},
		Ask:      func(question string) (bool, error) { return s.con.AskDespitePipe(ctx, console.Clean(question), false) },
		Announce: func(upload sent.Description) { s.con.Infof("sending %s", upload.Phrase) },
		Upload: func(id jobs.JobID, m *manifest.Manifest, upload func() error) error {
			if advice := d.Spec.Support[spec.Program].Advice; advice != "" && m.CheckpointEvery() != 0 {
				s.con.Infof("%s: %s", spec.Program, advice)
			}
			if s.results.Wait { // The record comes first, because the process may be killed at any moment of the upload.
				s.claim = resume.Record(s.con, s.login, s.invocation, id, m, &s.results, spec.Dir)
			}
			defer s.con.ShowBytes("uploading", g.Submitter.Uploads.Bytes)()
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
	until := console.Until(m.Expires)
	if s.results.Wait && s.results.Seal.IsIntended() {
		until = "delivered, or " + until
	}
	s.con.Infof("submitted %s: %s, results kept until %s", name, program.Count(m.Units, "unit"), until)
	switch why := submitted.Reply.GetWhy(); {
	case submitted.Reply.GetSeeded() > 0:
	case why != "":
		s.con.Infof("the job is not fully delivered to the agents yet, as when a PC has just gone to sleep, and the coordinator keeps trying: %s", why)
	default:
		noteNoAgent(ctx, s.con, j)
	}
	if m.VerifyPercent > 0 && !s.results.Wait {
		s.con.Infof("verify takes effect when you get the results with: gridctl results %s --wait", j.ID().Short())
	}
	return delivery.AfterSubmission(ctx, s.con, s.login, j, delivery.Request{Options: s.results, Draft: d, Claim: s.claim})
}

// explainUpload keeps a command resumable after a failed upload only if its job may run.
func (s *submission) explainUpload(err error) error {
	if err == nil || s.claim == nil {
		return err
	}
	if _, mayRun := errors.AsType[*submitting.MayRunError](err); mayRun {
		return jobs.WithHint(err, "the coordinator may have admitted it anyway; to check that and continue: %s", s.login.ResumeCommand(s.claim.Job))
	}
	s.claim.Concluded = true
	return err
}

// deliverReused ends a submission in which no unit has to run.
func (s *submission) deliverReused(ctx context.Context, submitted *job.Submitted, d *draft.Draft) error {
	m := submitted.Build.Manifest
	s.con.Infof("nothing was submitted, because no unit has to run")
	if s.con.IsDocument() {
		if err := s.con.Show(console.Data{Value: delivery.SubmittedView{Name: m.Name, Expires: m.Expires}}); err != nil {
			return err
		}
	}
	if !s.results.Wait {
		s.con.Hint("with --wait, submit writes the results into a folder")
		return nil
	}
	r := delivery.Request{Options: s.results, Draft: d, Combiner: deliver.CombineLocal(submitted.Build, submitted.Selection.Plan)}
	_, err := delivery.FromThisMachine(ctx, s.con, deliver.Cached{Build: submitted.Build, Selection: submitted.Selection}, m, r, deliver.Hooks{})
	return err
}

// readingProgress returns a function that runs a step which reads the job's files, and shows its progress.
func readingProgress(ctx context.Context, con *console.Console, spec *jobfile.Spec) func(action string, step func() error) error {
	var read, expected atomic.Int64
	spec.Progress = upload.Progress{OnExpect: func(bytes int64) { expected.Add(bytes) }, OnRead: func(bytes int64) { read.Add(bytes) }}
	return func(action string, step func() error) error {
		read.Store(0)
		expected.Store(0)
		defer con.ShowBytes(action, func() (done, total int64) { return read.Load(), expected.Load() })()
		return await.Call(ctx, step)
	}
}

// noteNoAgent reports that a new job waits for an agent, and counts the PCs that are asleep or off.
func noteNoAgent(ctx context.Context, con *console.Console, j *job.Job) {
	con.Infof("no agent is online yet: the coordinator delivers the job when one joins, is undrained or leaves a metered network")
	all, err := waiting.Explanations(ctx, j.Client().Conn, j.Runs())
	if err != nil { // The job is submitted, so the command must not fail.
		con.Infof("cannot ask the coordinator whether PCs are asleep: %s", err.Error())
		return
	}
	jobview.NoteOffline(con, all[0].Offline)
}
