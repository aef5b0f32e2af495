package fetch

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/delivery"
	"idlegrid/coordinator/internal/submitter/ctl/jobview"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/ctl/resume"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

// NewRetryCommand returns gridctl retry.
func NewRetryCommand(con *console.Console, login *logins.Login) *cobra.Command {
	var o delivery.Options
	var limits job.Limits
	var seal bool
	cmd := &cobra.Command{
		Use:   "retry JOB",
		Short: "Rerun the failed units of a job",
		Long: "retry runs the failed units of a job again, with the same program, files, parameters and random seeds, and\n" +
			"optionally with more memory or time. They run as a job named NAME-retry, whose ID is printed. Their results\n" +
			"belong to the original job: gridctl results JOB, or --wait, adds them to its results folder.\n\n" +
			"If parallel or submit --wait has submitted the job from this computer, --wait updates that command's folder,\n" +
			"table and collected files, and finishes it if it was interrupted. -d, --table, --collect or --partial turns that off.",
		Example: "  gridctl retry tour --wait\n  gridctl retry tour --memory 2GiB --unit-timeout 3h",
		Args:    cmdline.Exactly("JOB"),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Seal = delivery.SealingOf(cmd, seal, deliver.SealSoon)
			if !o.Wait && cmd.Flags().Changed(cmdline.TimeoutFlagName) {
				return jobs.WithHint(jobs.Errorf(jobs.Invalid, "--timeout limits how long --wait waits"), "--unit-timeout gives the units more time")
			}
			if err := cmp.Or(o.CheckWaitFlags(cmd), o.Check()); err != nil {
				return err
			} else if err := login.MakeFolderAbsolute(); err != nil { // The delivery may enter another folder.
				return err
			}
			return cmdline.Within(cmd.Context(), o.Timeout, func(ctx context.Context) error {
				return login.WithJob(ctx, args[0], func(j *job.Job) error { return runRetry(ctx, con, login, j, limits, o) })
			})
		},
	}
	f := cmd.Flags()
	f.Func("memory", "memory limit of each unit, a `SIZE` such as 2GiB (default: as before)", func(text string) (err error) {
		limits.Memory, err = jobfile.ParseMemory(text)
		return err
	})
	f.DurationVar(&limits.Timeout, "unit-timeout", 0, "time limit of each unit, such as 3h (default: as before)")
	f.BoolVar(&o.Wait, "wait", false, "follow the job and get its results")
	f.BoolVar(&seal, delivery.SealFlag, true, "with --wait: seal the job when all its results are here")
	o.AddFlags(cmd)
	delivery.AddRiskFlag(cmd, &o.AcceptRisks)
	return cmd
}

func runRetry(ctx context.Context, con *console.Console, login *logins.Login, j *job.Job, limits job.Limits, o delivery.Options) error {
	repeats := o.Wait && !o.HasDestination()
	resumes := repeats && delivery.IsInterrupted(login, j)
	if repeats && !resumes {
		if err := o.Inherit(con, j); err != nil {
			return err
		}
	}
	retries, err := j.Retry(ctx, limits)
	for _, r := range retries {
		m := r.Manifest
		con.Infof("submitted %s: %s, each with %s and %s", m.Name, program.Count(m.Units, "failed unit"), jobview.MemoryLimitText(m), m.Timeout)
		err = errors.Join(err, con.Show(delivery.SubmittedData(r.ID, m)))
	}
	if err != nil {
		return err
	}
	if len(retries) == 0 {
		con.Infof("job %s has no failed units to retry", j.ID().Short())
	}
	if open := j.Client().Progress.Status(ctx, j.Selected()).Open; open > 0 {
		con.Notify(notice.Infof("job %s also has %s with the original limits", j.ID().Short(), program.Count(open, "unfinished unit")).
			WithHint("to change those, submit the job again"))
	}
	switch {
	case resumes:
		return resume.Run(ctx, con, login, j.ID(), &o)
	case o.Wait:
		return delivery.FromGrid(ctx, con, login, j, delivery.Request{Options: o})
	}
	con.Hint(o.FetchCommand(j))
	return nil
}
