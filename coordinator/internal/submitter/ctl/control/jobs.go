package control

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/jobview"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/gridclient/sleepers"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// NewCancelCommand returns gridctl cancel.
func NewCancelCommand(con *console.Console, login *logins.Login) *cobra.Command {
	var yes bool
	var units []string
	cmd := &cobra.Command{
		Use:   "cancel JOB...",
		Short: "Cancel jobs permanently, or stop single units",
		Long: "cancel stops jobs permanently, within seconds. Results that were accepted until then can be fetched for an\n" +
			"hour.\n\n" +
			"With --unit, only those units stop, and the job continues. They count as failed, keep their output so far, and\n" +
			"can be retried. gridctl status JOB --units shows their numbers.\n\n" +
			"On a terminal it asks for confirmation, unless you pass --yes. Without a terminal it cancels running jobs at\n" +
			"once, but deletes the results of a finished job only with --yes. Operators may cancel any job.",
		Example: "  gridctl cancel tour --yes\n  gridctl cancel tour --unit 7",
		Args:    cmdline.SomeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("unit") {
				return cancelJobs(cmd.Context(), con, login, args, yes)
			} else if len(args) != 1 {
				return jobs.WithHint(jobs.Errorf(jobs.Invalid, "--unit needs exactly one job"), "separate several units by commas: gridctl cancel JOB --unit 3,7")
			}
			numbers, err := parseUnitNumbers(units)
			if err != nil {
				return err
			}
			ctx := sleepers.WithoutWaking(cmd.Context())
			return login.WithJobs(ctx, args, func(_ *gridclient.Client, list []*job.Job) error { return cancelUnits(ctx, con, list[0], numbers, yes) })
		},
	}
	cmd.Flags().StringArrayVar(&units, "unit", nil, "stop only the units with these `NUMBERS`, such as 3 or 3,7-9")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask")
	return cmd
}

func cancelJobs(ctx context.Context, con *console.Console, login *logins.Login, names []string, yes bool) error {
	return login.WithJobs(ctx, names, func(_ *gridclient.Client, list []*job.Job) error {
		for i, s := range job.Statuses(sleepers.WithoutWaking(ctx), list) {
			if err := cancelJob(ctx, con, login, list[i:], s.Status, yes); err != nil {
				return err
			}
		}
		return nil
	})
}

// cancelJob cancels the first of the remaining jobs. Cancelling a job again reaches the peers that have missed it.
func cancelJob(ctx context.Context, con *console.Console, login *logins.Login, remaining []*job.Job, s progress.Status, yes bool) error {
	name := fmt.Sprintf("job %s (%s)", s.Job.Short(), console.Clean(s.Name))
	switch s.State {
	case progress.StateSealed:
		login.MarkEnded(s.Job)
		con.Infof("%s is sealed: nothing of it runs, and there is nothing to cancel", name)
		return nil
	case progress.StateExpired:
		con.Infof("%s expired on %s: nothing of it runs, and there is nothing to cancel", name, console.Until(s.Expires))
		return nil
	case progress.StateCancelled:
		con.Infof("%s was cancelled before", name)
	default:
		if yes {
			break
		}
		question, no := "cancel %s, %s units accepted?", "%s keeps running"
		results := s.State == progress.StateDone || s.State == progress.StateIncomplete // all that is left of it
		if results {
			question = "%s is over, %s units accepted: drop its results in an hour?"
			no = "%s is over: nothing of it runs, and its results are kept until " + console.Until(s.Expires) + "; --yes drops them in an hour"
		}
		answer, err := con.Ask(ctx, fmt.Sprintf(question, name, jobview.DoneText(s)), !results)
		if err != nil {
			return err
		}
		if !answer {
			con.Infof(no, name)
			return nil
		}
	}
	t, err := remaining[0].Cancel(ctx)
	if err != nil {
		var again strings.Builder
		for _, j := range remaining {
			again.WriteString(" " + j.Selected().ID.Short())
		}
		return jobs.WithHint(fmt.Errorf("cancel %s: %w", name, err), "try again: gridctl cancel%s", again.String())
	}
	login.MarkEnded(s.Job)
	if s.State == progress.StateCancelled {
		con.Infof("%s: %s", name, t)
		return nil
	}
	con.Infof("cancelled %s: %s units accepted, %s, and these results can be fetched for an hour", name, jobview.DoneText(s), t)
	return nil
}

// NewHoldCommand returns gridctl hold.
func NewHoldCommand(con *console.Console, login *logins.Login) *cobra.Command {
	return &cobra.Command{
		Use:   "hold JOB...",
		Short: "Start no more units of jobs",
		Long: "hold lets running units finish and starts no others until the job is released. It also holds the job's\n" +
			"retries. A held job still expires.",
		Example: "  gridctl hold delays",
		Args:    cmdline.SomeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			return changeControl(cmd.Context(), con, login, args, "is held; running units finish", func(c *record.Control, _ progress.Status) { c.Held = true })
		},
	}
}

// NewReleaseCommand returns gridctl release.
func NewReleaseCommand(con *console.Console, login *logins.Login) *cobra.Command {
	return &cobra.Command{
		Use:   "release JOB...",
		Short: "Resume held jobs",
		Long: "release resumes jobs and their retries. A job that was held because units failed then runs to its end, however\n" +
			"many more fail.",
		Example: "  gridctl release delays",
		Args:    cmdline.SomeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			return changeControl(cmd.Context(), con, login, args, "is released", func(c *record.Control, s progress.Status) {
				c.Held, c.IgnoreFailures = false, c.IgnoreFailures || s.FailureLimit
			})
		},
	}
}

// NewPriorityCommand returns gridctl priority.
func NewPriorityCommand(con *console.Console, login *logins.Login) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "priority JOB N",
		Short: "Change the order of your jobs",
		Long: "priority sets a job's priority, from -100 to 100; the default is 0. Your job with the highest priority runs first,\n" +
			"and equal ones take turns. It also applies to the job's retries. It does not change your share of the pool.\n" +
			"Flags go before JOB.",
		Example: "  gridctl priority delays 10",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 2 {
				return jobs.WithHint(jobs.Errorf(jobs.Invalid, "gridctl priority: expected a job and a number"), "gridctl priority JOB 10")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			n, err := strconv.ParseInt(args[1], 10, 32)
			if err != nil || n < -manifest.MaxPriority || n > manifest.MaxPriority {
				return jobs.Errorf(jobs.Invalid, "priority %q: expected a whole number from -100 to 100", args[1])
			}
			return changeControl(cmd.Context(), con, login, args[:1], "has priority "+args[1], func(c *record.Control, _ progress.Status) { c.Priority = int32(n) })
		},
	}
	cmd.Flags().SetInterspersed(false) // Otherwise -5 is a flag.
	return cmd
}

func changeControl(ctx context.Context, con *console.Console, login *logins.Login, names []string, outcome string, change func(*record.Control, progress.Status)) error {
	return login.WithJobs(ctx, names, func(_ *gridclient.Client, list []*job.Job) error {
		for _, s := range job.Statuses(sleepers.WithoutWaking(ctx), list) {
			if err := s.Of.ChangeControl(ctx, func(c *record.Control) { change(c, s.Status) }); err != nil {
				return err
			}
			con.Infof("job %s (%s) %s", s.Job.Short(), s.Name, outcome)
		}
		return nil
	})
}
