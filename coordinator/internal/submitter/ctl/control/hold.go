package control

import (
	"context"
	"strconv"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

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
			return changeControl(cmd.Context(), con, login, args, "is held; running units finish", func(c *record.Control, _ gridclient.Status) { c.Held = true })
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
			return changeControl(cmd.Context(), con, login, args, "is released", func(c *record.Control, s gridclient.Status) {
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
			return changeControl(cmd.Context(), con, login, args[:1], "has priority "+args[1], func(c *record.Control, _ gridclient.Status) { c.Priority = int32(n) })
		},
	}
	cmd.Flags().SetInterspersed(false) // Otherwise -5 is a flag.
	return cmd
}

func changeControl(ctx context.Context, con *console.Console, login *logins.Login, names []string, outcome string, change func(*record.Control, gridclient.Status)) error {
	return login.WithJobs(ctx, names, func(_ *gridclient.Client, list []*job.Job) error {
		for _, s := range job.Statuses(gridclient.WithoutWaking(ctx), list) {
			if err := s.Of.ChangeControl(ctx, func(c *record.Control) { change(c, s.Status) }); err != nil {
				return err
			}
			con.Infof("job %s (%s) %s", s.Job.Short(), s.Name, outcome)
		}
		return nil
	})
}
