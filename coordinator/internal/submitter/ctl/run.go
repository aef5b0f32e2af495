package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/agent/executor"
	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/pace"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/local"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// maxCores bounds --cores: each is a process.
const maxCores = 1024

type runOptions struct {
	source  jobSource
	results resultsOptions
	unit    uint64
	oneUnit bool // whether only that unit is run
	cores   int
	fresh   bool // reuse no result
	// interrupt is after how long one unit is stopped and goes on elsewhere, see interrupting; 0: it is not.
	interrupt time.Duration
	fullTrial bool // the one unit's trial run may go on to its end
}

func newRunCommand(con *Console, login *Login) *cobra.Command {
	var o runOptions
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
			o.oneUnit, o.source.results = cmd.Flags().Changed("unit"), o.results.Options
			return runJob(cmd.Context(), con, login, o)
		},
	}
	o.source.fileFlags(cmd)
	f := cmd.Flags()
	f.Uint64Var(&o.unit, "unit", 0, "run this unit only, and print its output")
	f.StringVarP(&o.results.Dir, "dir", "d", "", "folder for the results (default NAME-results; none with --unit)")
	f.IntVar(&o.cores, "cores", runtime.NumCPU(), "cores to use")
	addTimeout(cmd, &o.results.timeout)
	f.BoolVar(&o.results.Replace, "replace", false, "replace the results of the job before it changed once these are complete, and let --collect overwrite files")
	freshFlag(cmd, &o.fresh)
	exportFlags(cmd, &o.results.Exports)
	f.BoolVar(&o.results.Partial, "partial", false, "combine even if units failed")
	f.DurationVar(&o.interrupt, "interrupt", 0, "with --unit: stop it at checkpoints, the first after this time, and resume from them")
	f.BoolVar(&o.fullTrial, "full-trial", false, "with --unit: repeat all of it, not only its first seconds, to find missing files (Linux)")
	return cmd
}

func runJob(ctx context.Context, con *Console, login *Login, o runOptions) (err error) {
	ctx, cancel := withTimeout(ctx, o.results.timeout)
	defer cancel()
	loaded, err := loadJob(ctx, con, login, o.source)
	if err != nil {
		return err
	}
	build := loaded.build
	if err := o.check(build.Manifest); err != nil {
		return err
	}
	j, err := newLocalJob(ctx, loaded)
	if err != nil {
		return err
	}
	var log *slog.Logger
	if o.interrupt > 0 { // it says why there is no checkpoint
		log = slog.New(slog.NewTextHandler(con.stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	}
	pool, end, err := local.NewPool(o.cores, log)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, end()) }()
	if o.oneUnit {
		return runUnit(ctx, con, j, pool, o)
	}
	return runAll(ctx, con, j, pool, o)
}

func (o *runOptions) check(m *manifest.Manifest) error {
	switch {
	case o.oneUnit && o.unit >= m.Units:
		return jobs.Errorf(jobs.Invalid, "--unit %d: the job has %s, from 0 to %d", o.unit, program.Count(m.Units, "unit"), m.Units-1)
	case o.cores < 1 || o.cores > maxCores:
		return jobs.Errorf(jobs.Invalid, "--cores %d: expected 1 to %d", o.cores, maxCores)
	case o.results.timeout < 0:
		return checkTimeout(o.results.timeout)
	case o.interrupt < 0 || o.interrupt > 0 && !o.oneUnit:
		return jobs.Errorf(jobs.Invalid, "--interrupt %s: expected more than 0, and --unit beside it", o.interrupt)
	case o.fullTrial && !o.oneUnit:
		return jobs.Errorf(jobs.Invalid, "--full-trial repeats one unit, so it needs --unit")
	case o.fullTrial && (runtime.GOOS != "linux" || !m.IsNative()):
		return jobs.Errorf(jobs.Invalid, "--full-trial: only native commands on Linux have trial runs; compare the unit with a direct run instead")
	case o.oneUnit && o.results.Any():
		return jobs.Errorf(jobs.Invalid, "--collect and --table need all units, so they do not go with --unit")
	}
	o.cores = max(o.cores, m.UnitCores())
	if o.results.Dir == "" && !o.oneUnit {
		o.results.Dir = deliver.DefaultDir(m)
	}
	return cmp.Or(o.results.check(), m.Supported())
}

// openResults opens the folder into which one unit is run.
func openResults(con *Console, j *localJob, o runOptions) (*results.Folder, error) {
	label, err := j.Label(o.results.Replace)
	if err != nil {
		return nil, err
	}
	folder, err := results.Open(o.results.Dir, label)
	if err != nil {
		return nil, err
	}
	folder.SetParameters(j.Staged.Plan)
	if folder.Replaced() {
		con.say("the job has changed: its old results in %s are removed", o.results.Dir)
	}
	return folder, nil
}

// runUnit runs one unit as a person does who wants to see what it does: once, and its output goes where a
// program's output goes.
func runUnit(ctx context.Context, con *Console, j *localJob, pool results.Pool, o runOptions) (err error) {
	var folder *results.Folder
	if o.results.Dir != "" { // better refused now than when the unit has run
		if folder, err = openResults(con, j, o); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, folder.Close()) }()
	}
	if err := pool.Prepare(ctx, j.Staged.Program); err != nil {
		return err
	}
	often := &interrupting{Pool: pool, after: o.interrupt}
	printer := newUnitPrinter(con, streams{})
	output := printer.print
	if o.interrupt > 0 { // only the last run's output counts
		pool, output = often, nil
	}
	ran, err := j.Try(ctx, pool, o.unit, func(u *executor.Unit) {
		u.Output, u.Observe, u.TrialCPU = output, o.fullTrial || !j.manifest.Unobserved, jobs.FirstTrialCPU
		if o.fullTrial {
			u.TrialCPU = max(u.TrialCPU, u.Timeout*time.Duration(j.build.Manifest.UnitCores()))
		}
	})
	if err := cmp.Or(printer.flush(), j.Unchanged(), err); err != nil {
		return err
	}
	r := &ran.Result
	if output == nil {
		if err := printOutput(con, r, streams{}); err != nil {
			return err
		}
	}
	warnOfLacking(con, j, o, r)
	if err := showRunWarnings(con, fmt.Sprint("unit ", o.unit), r); err != nil {
		return err
	}
	if o.interrupt > 0 {
		showStops(con, often.stops)
	}
	if folder != nil {
		if err := keepUnit(con, folder, r, o); err != nil {
			return err
		}
	} else if n := len(r.Data().Files); n > 0 {
		con.say("left %s: %s", program.Count(n, "result file"), fileNames(r))
		con.hint("-d DIR keeps them")
	}
	if !r.Failure.Failed() {
		return nil
	}
	stderr, err := r.Data().Stderr.Bytes()
	if err != nil {
		return err
	}
	failure := jobs.Errorf(jobs.Internal, "unit %d failed: %s", o.unit, r.Failure)
	return markIncomplete(jobs.WithHint(failure, "%s", j.Adviser.FailureHint(draft.ExplainFailure(j.Spec, stderr))))
}

func showStops(con *Console, stops int) {
	if stops == 0 {
		con.say("it was never stopped: it made no checkpoint before its end")
	} else {
		con.say("stopped %s, and it resumed from its checkpoint each time", program.Count(stops, "time"))
	}
}

// printOutput prints the output of a finished run.
func printOutput(con *Console, r *results.Result, o streams) error {
	stdout, stdoutErr := r.Data().Stdout.Bytes()
	stderr, stderrErr := r.Data().Stderr.Bytes()
	printer := newUnitPrinter(con, o)
	printer.stderr.print(stderr)
	printer.stdout.print(stdout)
	return errors.Join(stdoutErr, stderrErr, printer.flush())
}

func fileNames(r *results.Result) string {
	var names []string
	for _, f := range r.Data().Files {
		if len(names) == maxListed {
			names = append(names, "…")
			break
		}
		names = append(names, brief(f.Path))
	}
	return strings.Join(names, ", ")
}

func keepUnit(con *Console, folder *results.Folder, r *results.Result, o runOptions) error {
	folder.NoteVerified()
	if _, whole := folder.Verified(o.unit); whole && r.Failure.Failed() {
		con.say("the result that unit %d gave before stays in %s", o.unit, o.results.Dir)
		return folder.Save()
	}
	if err := folder.Put(o.unit, r); err != nil {
		return err
	}
	warning, err := folder.RenameWarning()
	con.warn(warning)
	return errors.Join(err, folder.Save())
}

func runAll(ctx context.Context, con *Console, j *localJob, pool results.Pool, o runOptions) (err error) {
	source := &deliver.Local{Job: j.Job, Pool: pool, Cores: o.cores, Fresh: o.fresh}
	if source.Label, err = j.Label(o.results.Replace); err != nil {
		return err
	}
	if source.Selection, err = selectUnits(ctx, con, nil, j.Draft, j.build, job.SelectOptions{Fresh: o.fresh}); err != nil {
		return err
	}
	units := j.manifest.Units
	var bar *progress
	var done atomic.Uint64
	source.OnStart = func(todo uint64) {
		announce(con, units, todo, o)
		done.Store(units - todo)
		bar = con.startProgress("core", &pace.Pace{})
		bar.Update(localProgress(units-todo, 0, units, o.cores))
		bar.First(j.preparation())
	}
	source.OnProgress = func(finished, failed uint64) {
		done.Store(finished)
		bar.Update(localProgress(finished, failed, units, o.cores))
	}
	r := request{options: o.results, draft: j.Draft, combiner: deliver.CombineLocal(j.build, j.plan), failureHint: func(unit uint64) string {
		if o.results.Temporary { // The unit's output has been printed.
			return ""
		}
		return fmt.Sprintf("gridctl run --unit %d %s", unit, o.source.arguments())
	}}
	stage, err := deliverLocal(ctx, con, source, j.manifest, r, deliver.Hooks{OnFilled: func() {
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
func announce(con *Console, units, todo uint64, o runOptions) {
	text, place := program.Count(units, "unit"), ", results in "+o.results.Dir
	switch {
	case todo == 0:
		con.say("the results of all %s are in %s", text, o.results.Dir)
		return
	case todo < units:
		text = fmt.Sprintf("%d of %s, the others are there,", todo, text)
	}
	if o.results.Temporary {
		place = ""
	}
	con.say("running %s on %s%s", text, program.Count(o.cores, "core"), place)
}
