package runlocal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/pace"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/delivery"
	"idlegrid/coordinator/internal/submitter/ctl/jobview"
	"idlegrid/coordinator/internal/submitter/ctl/load"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/local"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/coordinator/internal/submitter/warnings"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
)

// maxCores bounds --cores: each is a process.
const maxCores = 1024

// Options are the flags of gridctl run.
type Options struct {
	Source  load.Source
	Results delivery.Options
	unit    uint64
	oneUnit bool // whether only that unit is run
	Cores   int
	fresh   bool // reuse no result
	// interrupt is after how long one unit is stopped and goes on elsewhere, see local.Interrupting; 0: it is not.
	interrupt time.Duration
}

// NewRunCommand returns gridctl run.
func NewRunCommand(con *console.Console, login *logins.Login) *cobra.Command {
	var o Options
	cmd := &cobra.Command{
		Use:   "run job.yaml",
		Short: "Run a job on this machine, without a grid",
		Long: "run runs all units of a job on this machine, writes their results into a folder, and prints the output of the\n" +
			"combine step. Run it again to resume: finished units are skipped. With --unit it runs one unit once and prints\n" +
			"its output as it appears.\n\n" +
			"--interrupt tests a program's checkpoints. It stops the unit at a checkpoint after that time and resumes it in\n" +
			"a new process, doubling the time at each stop.",
		Example: "  gridctl run tour/job.yaml -d results\n  gridctl run tour/job.yaml --unit 3\n" +
			"  gridctl run tour/job.yaml --unit 3 --interrupt 1s",
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.oneUnit, o.Source.Results = cmd.Flags().Changed("unit"), o.Results.Options
			return Run(cmd.Context(), con, login, o)
		},
	}
	o.Source.AddFileFlags(cmd)
	f := cmd.Flags()
	f.Uint64Var(&o.unit, "unit", 0, "run this unit only, and print its output")
	f.StringVarP(&o.Results.Dir, "dir", "d", "", "folder for the results (default NAME-results; none with --unit)")
	f.IntVar(&o.Cores, "cores", runtime.NumCPU(), "cores to use")
	cmdline.TimeoutFlag(cmd, &o.Results.Timeout)
	f.BoolVar(&o.Results.Replace, "replace", false, "replace the results of the job before it changed once these are complete, and let --collect overwrite files")
	load.FreshFlag(cmd, &o.fresh)
	delivery.ExportFlags(cmd, &o.Results.Exports)
	f.BoolVar(&o.Results.Partial, "partial", false, "combine even if units failed")
	f.DurationVar(&o.interrupt, "interrupt", 0, "with --unit: stop it at checkpoints, the first after this time, and resume from them")
	return cmd
}

// Run runs a job on this machine.
func Run(ctx context.Context, con *console.Console, login *logins.Login, o Options) (err error) {
	ctx, cancel := cmdline.WithTimeout(ctx, o.Results.Timeout)
	defer cancel()
	loaded, err := load.Build(ctx, con, login, o.Source, draft.RunHere)
	if err != nil {
		return err
	}
	if err := o.check(loaded.Build.Manifest); err != nil {
		return err
	} else if err := o.Results.CheckClashes(ctx, con, loaded.Draft, false); err != nil {
		return err
	}
	j, err := newLocalJob(ctx, loaded)
	if err != nil {
		return err
	}
	var log *slog.Logger
	if o.interrupt > 0 { // it says why there is no checkpoint
		log = slog.New(slog.NewTextHandler(con.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	}
	pool, end, err := local.NewPool(o.Cores, log)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, end()) }()
	if o.oneUnit {
		return runUnit(ctx, con, j, pool, o)
	}
	return runAll(ctx, con, j, pool, o)
}

func (o *Options) check(m *manifest.Manifest) error {
	switch {
	case o.oneUnit && o.unit >= m.Units:
		return jobs.Errorf(jobs.Invalid, "--unit %d: the job has %s, from 0 to %d", o.unit, program.Count(m.Units, "unit"), m.Units-1)
	case o.Cores < 1 || o.Cores > maxCores:
		return jobs.Errorf(jobs.Invalid, "--cores %d: expected 1 to %d", o.Cores, maxCores)
	case o.Results.Timeout < 0:
		return cmdline.CheckTimeout(o.Results.Timeout)
	case o.interrupt < 0 || o.interrupt > 0 && !o.oneUnit:
		return jobs.Errorf(jobs.Invalid, "--interrupt %s: expected more than 0, and --unit beside it", o.interrupt)
	case o.oneUnit && o.Results.Any():
		return jobs.Errorf(jobs.Invalid, "--collect and --table need all units, so they do not go with --unit")
	}
	o.Cores = max(o.Cores, m.UnitCores())
	if o.Results.Dir == "" && !o.oneUnit {
		o.Results.Dir = deliver.DefaultDir(m)
	}
	return m.Supported()
}

// openResults opens the folder into which one unit is run.
func openResults(con *console.Console, j *localJob, o Options) (*results.Folder, error) {
	label, err := j.Label(o.Results.Replace)
	if err != nil {
		return nil, err
	}
	label.Backups = &undo.Backups{Notify: con.Notify}
	folder, err := results.Open(o.Results.Dir, label)
	if err != nil {
		return nil, err
	}
	folder.SetParameters(j.Staged.Plan)
	if folder.Replaced() {
		con.Infof("the job has changed: its old results in %s are removed", o.Results.Dir)
	}
	return folder, nil
}

// runUnit runs one unit as a person does who wants to see what it does: once, and its output goes where a
// program's output goes.
func runUnit(ctx context.Context, con *console.Console, j *localJob, pool results.Pool, o Options) (err error) {
	var folder *results.Folder
	if o.Results.Dir != "" { // better refused now than when the unit has run
		if folder, err = openResults(con, j, o); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, folder.Close()) }()
	}
	if err := pool.Prepare(ctx, j.Staged.Program); err != nil {
		return err
	}
	often := &local.Interrupting{Pool: pool, After: o.interrupt}
	printer := jobview.NewUnitPrinter(con, jobview.Streams{})
	output := printer.Print
	if o.interrupt > 0 { // only the last run's output counts
		pool, output = often, nil
	}
	ran, err := j.Try(ctx, pool, o.unit, output)
	if err := cmp.Or(printer.Flush(), j.Unchanged(), err); err != nil {
		return err
	}
	r := &ran.Result
	if output == nil {
		if err := jobview.PrintOutput(con, r, jobview.Streams{}); err != nil {
			return err
		}
	}
	stderr, err := r.Data().Stderr.Bytes()
	if err != nil {
		return err
	}
	risks := reviewUnit(con, j, o, r, stderr)
	if often.Stops > 0 {
		con.Infof("stopped %s, and it resumed from its checkpoint each time", program.Count(often.Stops, "time"))
	} else if o.interrupt > 0 {
		con.Infof("it was never stopped: it made no checkpoint before its end")
	}
	if folder != nil {
		if err := keepUnit(con, folder, r, o); err != nil {
			return err
		}
	} else if n := len(r.Data().Files); n > 0 {
		con.Infof("left %s: %s", program.Count(n, "result file"), fileNames(r))
		con.Hint("-d DIR keeps them")
	}
	if !r.Failure.Failed() {
		return risks
	}
	failure := jobs.Errorf(jobs.Internal, "unit %d failed: %s", o.unit, r.Failure)
	return cmdline.Incomplete(jobs.WithHint(failure, "%s", j.Adviser.FailureHint(draft.ExplainFailure(j.Spec, stderr))))
}

func fileNames(r *results.Result) string {
	var names []string
	for _, f := range r.Data().Files {
		if len(names) == console.MaxListed {
			names = append(names, "…")
			break
		}
		names = append(names, console.Brief(f.Path))
	}
	return strings.Join(names, ", ")
}

func keepUnit(con *console.Console, folder *results.Folder, r *results.Result, o Options) error {
	folder.NoteVerified()
	if _, whole := folder.Verified(o.unit); whole && r.Failure.Failed() {
		con.Infof("the result that unit %d gave before stays in %s", o.unit, o.Results.Dir)
		return folder.Save()
	}
	if err := folder.Put(o.unit, r); err != nil {
		return err
	}
	warning, err := folder.RenameWarning()
	con.Notef(notice.Harmless, "%s", warning)
	return errors.Join(err, folder.Save())
}

func runAll(ctx context.Context, con *console.Console, j *localJob, pool results.Pool, o Options) (err error) {
	source := &deliver.Local{Job: j.Job, Pool: pool, Cores: o.Cores, Fresh: o.fresh}
	if source.Label, err = j.Label(o.Results.Replace); err != nil {
		return err
	}
	if source.Selection, err = load.SelectUnits(ctx, con, nil, j.Draft, j.Build, job.SelectOptions{Fresh: o.fresh}); err != nil {
		return err
	}
	units := j.manifest.Units
	var bar *console.Progress
	var done atomic.Uint64
	source.OnStart = func(todo uint64) {
		announce(con, units, todo, o)
		done.Store(units - todo)
		bar = con.StartProgress("core", &pace.Pace{})
		bar.Update(console.LocalProgress(units-todo, 0, units, o.Cores))
		bar.First(j.preparation())
	}
	source.OnProgress = func(finished, failed uint64) {
		done.Store(finished)
		bar.Update(console.LocalProgress(finished, failed, units, o.Cores))
	}
	r := delivery.Request{Options: o.Results, Draft: j.Draft, Combiner: deliver.CombineLocal(j.Build, j.Plan), RerunHint: func(unit uint64) string {
		if o.Results.Temporary { // The unit's output has been printed.
			return ""
		}
		return fmt.Sprintf("gridctl run --unit %d %s", unit, o.Source.Arguments())
	}}
	stage, err := delivery.FromThisMachine(ctx, con, source, j.manifest, r, deliver.Hooks{OnFilled: func() {
		if bar != nil {
			bar.Close()
		}
	}})
	if stage == deliver.Filling && ctx.Err() != nil {
		return jobs.WithHint(fmt.Errorf("%w; %d of %s done", context.Cause(ctx), done.Load(), program.Count(units, "unit")), "run it again to resume")
	}
	return err
}

// announce says what is about to run, and where.
func announce(con *console.Console, units, todo uint64, o Options) {
	text, place := program.Count(units, "unit"), ", results in "+o.Results.Dir
	switch {
	case todo == 0:
		con.Infof("the results of all %s are in %s", text, o.Results.Dir)
		return
	case todo < units:
		text = fmt.Sprintf("%d of %s, the others are there,", todo, text)
	}
	if o.Results.Temporary {
		place = ""
	}
	con.Infof("running %s on %s%s", text, program.Count(o.Cores, "core"), place)
}

// localJob is a job that is run on this machine alone.
type localJob struct {
	*load.Built
	*local.Job
	manifest *manifest.Manifest
}

func newLocalJob(ctx context.Context, job *load.Built) (*localJob, error) {
	staged, err := local.Stage(ctx, job.Build, job.Plan)
	if err != nil {
		return nil, err
	}
	return &localJob{Built: job, Job: staged, manifest: job.Build.Manifest}, nil
}

// preparation describes the work before the first unit.
func (j *localJob) preparation() string {
	if j.manifest.IsNative() {
		return "preparing the environment"
	}
	return "compiling " + filepath.Base(j.Staged.Program.Path)
}

// reviewUnit prints the notes about one unit, and returns the error for its risks. A file that a script only mentions is none here,
// because another unit may write it.
func reviewUnit(con *console.Console, j *localJob, o Options, r *results.Result, stderr []byte) error {
	j.Review.Add(r.Paths())
	j.Adviser.Consider(j.Review, !r.Failure.Failed())
	var found []notice.Notice
	for _, w := range (warnings.Job{}).Of(results.NoticesOf(o.unit, r.Status, stderr)) {
		if found = append(found, w.Notice); w.Kind == notice.Warning { // The user has seen the agent's own notes.
			con.Notify(w.Notice)
		}
	}
	if advice := draft.ExplainFailure(j.Spec, stderr); advice.Input != "" || advice.Folder != "" {
		lacked := notice.MissingFile.About(cmp.Or(advice.Input, advice.Folder))
		found = append(found, lacked.Newf("unit %d has reported a missing file", o.unit).WithHint(j.Adviser.FailureHint(advice)))
	}
	open := risk.Accepted{Names: j.Review.Accepted}.Open(found)
	if len(open) == 0 {
		return nil
	}
	return (&risk.Error{Consequence: "the job would stop", Risks: open}).WithOverride("to accept that, " + o.Source.Accepted.Remedy(open))
}
