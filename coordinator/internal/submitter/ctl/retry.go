package ctl

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
)

func newRetryCommand(con *Console, login *Login) *cobra.Command {
	var o resultsOptions
	var limits job.Limits
	var seal bool
	cmd := &cobra.Command{
		Use:   "retry JOB",
		Short: "Rerun the failed units of a job",
		Long: "retry runs the failed units of a job again, with the same program, files, parameters and random seeds, and\n" +
			"optionally with more memory or time. They run as a job named NAME-retry, whose ID is printed. Their results\n" +
			"belong to the original job: gridctl results JOB, or --wait, adds them to its results folder.",
		Example: "  gridctl retry tour --wait\n  gridctl retry tour --memory 2GiB --unit-timeout 3h",
		Args:    exactly("JOB"),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Seal = sealingOf(cmd, seal, deliver.SealSoon)
			if !o.Wait && cmd.Flags().Changed(timeoutFlag) {
				return jobs.WithHint(jobs.Errorf(jobs.Invalid, "--timeout limits how long --wait waits"), "--unit-timeout gives the units more time")
			}
			if err := cmp.Or(o.checkWaitFlags(cmd), o.check()); err != nil {
				return err
			}
			return within(cmd.Context(), o.timeout, func(ctx context.Context) error {
				return login.withJob(ctx, args[0], func(j *job.Job) error { return runRetry(ctx, con, login, j, limits, o) })
			})
		},
	}
	f := cmd.Flags()
	f.Func("memory", "memory limit of each unit, a `SIZE` such as 2GiB (default: as before)", func(text string) (err error) {
		limits.Memory, err = manifest.ParseMemory(text)
		return err
	})
	f.DurationVar(&limits.Timeout, "unit-timeout", 0, "time limit of each unit, such as 3h (default: as before)")
	f.BoolVar(&o.Wait, "wait", false, "follow the job and get its results")
	f.BoolVar(&seal, sealFlag, true, "with --wait: seal the job when all its results are here")
	o.flags(cmd)
	return cmd
}

func runRetry(ctx context.Context, con *Console, login *Login, j *job.Job, limits job.Limits, o resultsOptions) error {
	retries, err := j.Retry(ctx, limits)
	for _, r := range retries {
		m := r.Manifest
		con.say("submitted %s: %s, each with %s and %s", m.Name, program.Count(m.Units, "failed unit"), memoryLimitText(m), m.Timeout)
		err = errors.Join(err, con.show(submittedData(r.ID, m)))
	}
	if err != nil {
		return err
	}
	if len(retries) == 0 {
		con.say("job %s has no failed units to retry", j.ID().Short())
	}
	if open := j.Client().Status(ctx, j.Selected()).Open; open > 0 {
		con.notify(notice.Infof("job %s also has %s with the original limits", j.ID().Short(), program.Count(open, "unfinished unit")).
			WithHint("to change those, submit the job again"))
	}
	if o.Wait {
		return deliverJob(ctx, con, login, j, request{options: o})
	}
	con.hint(o.fetchCommand(j))
	return nil
}
