package watch

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/jobview"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/catalog"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
)

// NewWaitCommand returns gridctl wait.
func NewWaitCommand(con *console.Console, login *logins.Login) *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "wait JOB...",
		Short: "Wait until jobs end",
		Long: "wait follows jobs until they end, without downloading results. The exit code is 0 if every unit was accepted,\n" +
			"3 if any failed or a job was cancelled or expired, and 124 after --timeout.",
		Example: "  gridctl wait tour --timeout 1h && gridctl results tour",
		Args:    cmdline.SomeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			return runWait(cmd.Context(), con, login, args, timeout)
		},
	}
	cmdline.TimeoutFlag(cmd, &timeout)
	return cmd
}

func runWait(ctx context.Context, con *console.Console, login *logins.Login, names []string, timeout time.Duration) error {
	return cmdline.Within(ctx, timeout, func(ctx context.Context) error {
		return login.WithJobs(ctx, names, func(g *gridclient.Client, list []*job.Job) error {
			display := jobview.NewWaitDisplay(con, jobview.WaitOptions{})
			all, err := job.Watch(g, list).Await(ctx, func(all []job.Status) error {
				display.UpdateAll(ctx, all)
				return nil
			})
			if display.Close(); progress.IsRefusal(err) {
				return err
			} else if err != nil {
				return jobs.WithHint(err, "the jobs keep running: gridctl status")
			}
			return showVerdict(con, all)
		})
	})
}

// showVerdict prints the outcome of jobs that are over, and returns an error if one is not complete. A retry does not count beside its
// original, whose counts include it.
func showVerdict(con *console.Console, all []job.Status) error {
	incomplete := 0
	for _, s := range all {
		con.Infof("job %s %s", s.Job.Short(), sentence(s.Status))
		covers := func(other job.Status) bool { return s.Of.IsRetry() && other.Job == s.Of.ID() }
		if !s.Complete() && !slices.ContainsFunc(all, covers) {
			incomplete++
		}
	}
	if incomplete == 0 {
		return nil
	}
	err := jobs.Errorf(jobs.Internal, "%d of %s not complete", incomplete, program.Count(len(all), "job"))
	if len(all) == 1 {
		err = jobs.Errorf(jobs.Internal, "job %s is not complete", all[0].Job.Short())
	}
	return cmdline.Incomplete(err)
}

// withMonitor is Login.WithJobs for a command that covers all of the user's jobs unless it names some.
func withMonitor(ctx context.Context, con *console.Console, login *logins.Login, names []string, use func(*gridclient.Client, *job.Monitor) error) error {
	if len(names) > 0 {
		return login.WithJobs(ctx, names, func(g *gridclient.Client, list []*job.Job) error { return use(g, job.Watch(g, list)) })
	}
	return login.WithGrid(ctx, func(g *gridclient.Client) error {
		monitor, err := job.WatchAll(ctx, g)
		if err != nil {
			return err
		}
		if len(monitor.Jobs()) >= catalog.MaxListedJobs {
			con.Infof("only the newest %d jobs are listed; name an older one to see it", catalog.MaxListedJobs)
		}
		return use(g, monitor)
	})
}

// sentence describes the outcome of a job, such as "(tour): 12 units accepted, results kept until 2027-01-31".
func sentence(s progress.Status) string {
	text := "(" + console.Clean(s.Name) + "): "
	switch s.State {
	case progress.StateCancelled:
		return text + "cancelled"
	case progress.StateExpired:
		return text + "expired on " + console.Until(s.Expires)
	case progress.StateSealed:
		return text + "sealed, its results were fetched"
	case progress.StateUnknown:
		return text + "no steward answers"
	case progress.StateDone:
		text += program.Count(s.Units, "unit") + " accepted"
	default:
		text += jobview.DoneText(s) + " units accepted"
	}
	if s.Failed > 0 {
		text += ", " + program.Count(s.Failed, "unit") + " failed"
	}
	return text + ", results kept until " + console.Until(s.Expires)
}
