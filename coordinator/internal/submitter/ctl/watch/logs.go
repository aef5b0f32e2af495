package watch

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/jobview"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/gridclient/download"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/ledger"
)

type logsOptions struct {
	jobview.Streams
	all, failed, follow bool
}

// NewLogsCommand returns gridctl logs.
func NewLogsCommand(con *console.Console, login *logins.Login) *cobra.Command {
	var o logsOptions
	cmd := &cobra.Command{
		Use:   "logs JOB [UNIT]",
		Short: "Print a unit's output",
		Long: "logs prints the standard output and standard error of a unit's accepted run, or of its last failed run with\n" +
			"the reason. --stdout or --stderr prints only that stream, to standard output. --all prints every reported run.\n" +
			"Without a unit, --failed lists the failed units.\n\n" +
			"For a running unit it prints the latest output, and --follow continues until the unit has a result.\n\n" +
			"Output is written unchanged, except for control characters on a terminal. A unit without a report gives exit\n" +
			"code 3.",
		Example: "  gridctl logs tour 17 --follow\n  gridctl logs tour 17 --all --stderr\n  gridctl logs tour --failed -o json",
		Args: func(cmd *cobra.Command, args []string) error {
			if o.failed {
				return cmdline.Exactly("JOB")(cmd, args)
			}
			err := cmdline.Exactly("JOB UNIT")(cmd, args)
			if len(args) == 1 {
				err = jobs.WithHint(err, "gridctl logs JOB UNIT; `gridctl logs %s --failed` lists the units that failed", console.Clip(args[0]))
			}
			return err
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.check(cmd); err != nil {
				return err
			}
			return runLogs(cmd.Context(), con, login, args, o)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.all, "all", false, "each run of the unit that was reported")
	f.BoolVarP(&o.follow, "follow", "f", false, "print output as the unit writes it, until it has a result")
	f.BoolVar(&o.Stdout, "stdout", false, "standard output alone")
	f.BoolVar(&o.Stderr, "stderr", false, "standard error alone, to standard output")
	f.BoolVar(&o.failed, "failed", false, "list the units that failed, and why")
	cmdline.OutputFlag(cmd, &con.Format)
	return cmd
}

// check refuses flags that contradict each other.
func (o *logsOptions) check(cmd *cobra.Command) error {
	switch {
	case o.Stdout && o.Stderr:
		return jobs.Errorf(jobs.Invalid, "--stdout and --stderr cannot be combined")
	case o.follow && (o.all || o.failed):
		return jobs.Errorf(jobs.Invalid, "--follow shows one running unit: it cannot be combined with --all or --failed")
	case o.failed && (o.all || o.Stdout || o.Stderr):
		return jobs.Errorf(jobs.Invalid, "--failed lists units, and does not print their output")
	case !o.failed && cmd.Flags().Changed(cmdline.OutputFlagName):
		return jobs.Errorf(jobs.Invalid, "-o goes with --failed: a unit's output is printed unchanged")
	}
	return nil
}

func runLogs(ctx context.Context, con *console.Console, login *logins.Login, args []string, o logsOptions) (err error) {
	var unit uint64
	if !o.failed {
		if unit, err = strconv.ParseUint(args[1], 10, 64); err != nil {
			return jobs.Errorf(jobs.Invalid, "unit %q: expected a number, the first unit is 0", console.Clip(args[1]))
		}
	}
	return login.WithJob(ctx, args[0], func(j *job.Job) error {
		if o.failed {
			return failedLogs(ctx, con, j)
		}
		return logsOfUnit(ctx, con, j, unit, o)
	})
}

func logsOfUnit(ctx context.Context, con *console.Console, j *job.Job, unit uint64, o logsOptions) error {
	if err := j.CheckReadable(); err != nil {
		return err
	}
	if j.Partial() {
		con.Infof("job %s has only the units that changed, and here they are numbered from 0", j.ID().Short())
	}
	u, err := j.Locate(ctx, unit)
	if err != nil {
		return err
	}
	if u.Run == nil {
		con.Infof("unit %d did not run in this job: its result is reused", unit)
		return j.ReadReused(unit, func(r *results.Result) error { return jobview.PrintOutput(con, r, o.Streams) })
	}
	return unitLogs(ctx, con, j.Client(), loggedUnit{u, unit}, o)
}

// loggedUnit is a unit in the run that had it last, and its user's number.
type loggedUnit struct {
	job.Place
	number uint64
}

func unitLogs(ctx context.Context, con *console.Console, g *gridclient.Client, u loggedUnit, o logsOptions) error {
	printer := jobview.NewUnitPrinter(con, o.Streams)
	if o.follow {
		if err := followUnit(ctx, con, g, u, printer); err != nil {
			return err
		}
	}
	tries, err := g.Progress.Tries(ctx, *u.Run, u.Index, o.all)
	if err != nil {
		return err
	}
	if len(tries) == 0 {
		if !o.follow {
			err = printer.PrintLive(g.Progress.NewOutputReader(*u.Run, u.Index).Next(ctx))
		}
		return cmp.Or(err, printer.Flush(), noReport(ctx, g.Progress, u))
	}
	if o.all {
		return printTries(ctx, con, g, u, tries, o)
	}
	t := tries[0]
	err = printTry(ctx, g.Files, u, t, printer)
	if ledger.IsStopped(t.Failure) && t.Outcome.IsZero() {
		con.Infof("unit %d was stopped, and no PC returned any output", u.number)
	} else if t.Failure.Failed() { // also where nobody has what it wrote
		con.Infof("unit %d failed in attempt %d on agent %s: %s", u.number, t.From.Attempt, t.From.Author.Short(), t.Failure.String())
	}
	return err
}

// printTries prints each run of a unit of which somebody has what it wrote. The error is that of the last of which nobody has.
func printTries(ctx context.Context, con *console.Console, g *gridclient.Client, u loggedUnit, tries []ledger.Try, o logsOptions) (lost error) {
	for i, t := range tries {
		con.Infof("== run %d of %d: attempt %d on agent %s, %s", i+1, len(tries), t.From.Attempt, t.From.Author.Short(), result(t.Failure))
		if err := printTry(ctx, g.Files, u, t, jobview.NewUnitPrinter(con, o.Streams)); err != nil {
			if connection.IsLocalError(err) || ctx.Err() != nil {
				return err
			}
			con.Infof("its output is unavailable")
			lost = err
		}
	}
	return lost
}

func result(f jobs.Failure) string {
	if f.Failed() {
		return "failed: " + console.Brief(f.String())
	}
	return "succeeded"
}

// noReport says that there is nothing to print, and why, as far as anybody knows: which units an agent works on
// is between it and the steward.
func noReport(ctx context.Context, tracker *progress.Tracker, u loggedUnit) error {
	err := jobs.Errorf(jobs.NotFound, "unit %d has no report yet", u.number)
	if state := tracker.Ended(u.Run.ID, u.Run.Manifest.Expires); state != "" {
		return cmdline.Incomplete(jobs.Errorf(jobs.NotFound, "unit %d has no report: the job is %s", u.number, state))
	}
	switch r := tracker.ShardSummary(ctx, progress.ShardOf(*u.Run, u.Index)); {
	case r == nil:
	case r.GetLent() == 0:
		err = jobs.Errorf(jobs.NotFound, "unit %d has no report yet, and no agent has it now", u.number)
	case r.GetLent() >= r.GetOpen():
		err = jobs.Errorf(jobs.NotFound, "unit %d has no report yet: an agent has it, it runs or is about to", u.number)
	default:
		err = jobs.Errorf(jobs.NotFound, "unit %d has no report yet: agents have %d of the %d units that are open", u.number, r.GetLent(), r.GetOpen())
	}
	return cmdline.Incomplete(jobs.WithHint(err, "gridctl watch %s", u.Run.ID.Short()))
}

// printTry fetches what a run of a unit wrote, and prints it.
func printTry(ctx context.Context, files *download.Downloader, u loggedUnit, t ledger.Try, p *jobview.UnitPrinter) error {
	outcome, err := files.Outcome(ctx, *u.Run, u.Index, t)
	if err != nil {
		return fmt.Errorf("unit %d: %w", u.number, err)
	}
	return p.PrintReported(outcome.Stdout, outcome.Stderr)
}

// failedUnit is a failed unit as -o json has it.
type failedUnit struct {
	Unit     uint64 `json:"unit"`
	Status   string `json:"status"` // always "failed"
	Attempts uint32 `json:"attempts"`
	Agent    string `json:"agent"` // of the last failure
	Kind     string `json:"kind"`
	Reason   string `json:"reason"`
}

// failedLogs lists the units that failed.
func failedLogs(ctx context.Context, con *console.Console, j *job.Job) error {
	d, listed := console.Data{Rows: [][]string{{"UNIT", "STATUS", "ATTEMPTS", "AGENT", "REASON"}}}, []failedUnit{}
	err := j.EachUnit(ctx, func(i uint64, u job.Unit) {
		if u.Status != ledger.Failed {
			return
		}
		f := failedUnit{
			Unit: i, Status: u.Status.String(), Attempts: u.Attempts,
			Agent: u.From.Author.String(), Kind: u.Failure.Kind.String(), Reason: u.Failure.Text,
		}
		listed = append(listed, f)
		d.Rows = append(d.Rows, []string{fmt.Sprint(i), f.Status, fmt.Sprint(f.Attempts), u.From.Author.Short(), console.Brief(u.Failure.String())})
		d.Names = append(d.Names, fmt.Sprint(i))
	})
	if err != nil {
		return err
	}
	d.Value = listed
	if len(listed) == 0 {
		if s := j.Status(ctx).Status; s.Undecided.Waits {
			con.Infof("no unit of job %s has failed permanently", j.ID().Short())
			noteUndecided(con, s)
		} else {
			con.Infof("no unit of job %s failed", j.ID().Short())
		}
	} else {
		con.Hint(fmt.Sprintf("gridctl logs %s %d", j.ID().Short(), listed[0].Unit))
	}
	return con.Show(d)
}

// followUnit prints a unit's live output until the unit is no longer open.
func followUnit(ctx context.Context, con *console.Console, g *gridclient.Client, u loggedUnit, p *jobview.UnitPrinter) error {
	reader, monitor := g.Progress.NewOutputReader(*u.Run, u.Index), job.Watch(g, []*job.Job{job.Of(g, *u.Run, job.Options{KeepRetry: true, Observer: true})})
	for tick, first := time.Tick(progress.PollEvery), true; ; first = false {
		if reply := reader.Next(ctx); reply != nil {
			if err := p.PrintLive(reply); err != nil {
				return err
			}
		} else if status := monitor.Poll(ctx)[0]; status.Over() || g.Progress.UnitStatus(ctx, *u.Run, u.Index) != ledger.Open {
			return context.Cause(ctx)
		} else if err := monitor.Refusal(); err != nil {
			return err
		} else if first {
			con.Infof("waiting for output of unit %d", u.number)
		}
		if !await.Next(ctx, tick) {
			return context.Cause(ctx)
		}
	}
}
