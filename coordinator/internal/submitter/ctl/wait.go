package ctl

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
)

// addTimeout gives a verb --timeout, which withTimeout obeys and checkTimeout checks.
func addTimeout(cmd *cobra.Command, timeout *time.Duration) {
	cmd.Flags().DurationVar(timeout, timeoutFlag, 0, "end after this time, such as 90s, with exit code 124 (default never)")
}

func checkTimeout(timeout time.Duration) error {
	if timeout < 0 {
		return jobs.Errorf(jobs.Invalid, "--timeout %s: expected more than 0", timeout)
	}
	return nil
}

// someJobs wants one job at least.
func someJobs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return nil
	}
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s: expected at least one job", cmd.CommandPath()), "%s JOB...", cmd.CommandPath())
}

func newWaitCommand(con *Console, login *Login) *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "wait JOB...",
		Short: "Wait until jobs end",
		Long: "wait follows jobs until they end, without downloading results. The exit code is 0 if every unit was accepted,\n" +
			"3 if any failed or a job was cancelled or expired, and 124 after --timeout.",
		Example: "  gridctl wait tour --timeout 1h && gridctl results tour",
		Args:    someJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			return runWait(cmd.Context(), con, login, args, timeout)
		},
	}
	addTimeout(cmd, &timeout)
	return cmd
}

func runWait(ctx context.Context, con *Console, login *Login, names []string, timeout time.Duration) error {
	return within(ctx, timeout, func(ctx context.Context) error {
		return login.withJobs(ctx, names, func(g *gridclient.Client, list []*job.Job) error {
			display := newWaitDisplay(con, waitOptions{})
			all, err := job.Watch(g, list).Await(ctx, func(all []job.Status) error {
				display.updateAll(ctx, all)
				return nil
			})
			if display.close(); gridclient.IsRefusal(err) {
				return err
			} else if err != nil {
				return jobs.WithHint(err, "the jobs keep running: gridctl status")
			}
			return showVerdict(con, all)
		})
	})
}
