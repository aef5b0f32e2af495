package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/pace"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/quantity"
)

// defaultVerifyPercent applies if neither the command nor job.yaml has a sample size.
const defaultVerifyPercent = 2

type verifyOptions struct {
	percent   float64
	units     uint64
	tolerance *float64 // nil: the job's
	timeout   time.Duration
}

func newVerifyCommand(con *Console, login *Login) *cobra.Command {
	var o verifyOptions
	var all, asJSON bool
	cmd := &cobra.Command{
		Use:   "verify JOB",
		Short: "Check a job's results by running a sample again",
		Long: "verify runs a random sample of a finished job's units again on other PCs, and compares their exit codes,\n" +
			"standard output and files. The sample has at least three units of each PC. Where results differ, further runs\n" +
			"show whether a PC is faulty or the program is not reproducible. Unless all sampled units are confirmed, the\n" +
			"exit code is 3.\n\n" +
			"The job must not be sealed: submit it with --seal=false. With verify: 2% in job.yaml, submit --wait and\n" +
			"results verify the job before they export, replace or seal anything.",
		Example: "  gridctl verify tour\n  gridctl verify tour --sample 10% --tolerance 1e-9\n  gridctl verify tour --all --json",
		Args:    exactly("JOB"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if all && cmd.Flags().Changed("sample") {
				return jobs.Errorf(jobs.Invalid, "--all and --sample exclude each other")
			}
			if asJSON && cmd.Flags().Changed(outputFlagName) && con.format != formatJSON {
				return jobs.Errorf(jobs.Invalid, "--json and -o %s exclude each other", con.format)
			}
			if all {
				o.percent = 100
			}
			if asJSON {
				con.format = formatJSON
			}
			return within(cmd.Context(), o.timeout, func(ctx context.Context) error {
				return login.withJob(ctx, args[0], func(j *job.Job) error {
					if err := j.CheckCurrent(args[0]); err != nil {
						return err
					}
					return runVerify(ctx, con, j, o)
				})
			})
		},
	}
	f := cmd.Flags()
	f.Func("sample", "`SIZE` of the sample, such as 5% or 200 (default: verify in job.yaml, or 2%)", o.parseSample)
	f.BoolVar(&all, "all", false, "run every unit again")
	f.Func("tolerance", "relative `DIFFERENCE` up to which numbers are equal (default: compare in job.yaml, or 0)", func(text string) error {
		tolerance, err := manifest.ParseTolerance(text)
		o.tolerance = &tolerance
		return err
	})
	f.BoolVar(&asJSON, "json", false, "the same as -o json")
	addTimeout(cmd, &o.timeout)
	outputFlag(cmd, &con.format)
	return cmd
}

func (o *verifyOptions) parseSample(text string) (err error) {
	if o.percent, o.units = 0, 0; strings.Contains(text, "%") {
		o.percent, err = manifest.ParsePercent(text)
		return err
	}
	if o.units, err = quantity.ParseCount(text); err != nil || o.units == 0 {
		return errors.New("expected a percentage such as 5%, or a number of units from 1")
	}
	return nil
}

func runVerify(ctx context.Context, con *Console, j *job.Job, o verifyOptions) error {
	m, progress := j.Manifest(), checkProgress{con: con}
	options := job.VerifyOptions{Percent: o.percent, Units: o.units, Tolerance: *cmp.Or(o.tolerance, &m.Tolerance), Progress: progress.update}
	if o.percent == 0 && o.units == 0 {
		options.Percent = cmp.Or(m.VerifyPercent, defaultVerifyPercent)
	}
	result, err := j.Verify(ctx, options)
	if progress.close(); errors.Is(err, job.ErrUnfinished) {
		return markIncomplete(jobs.WithHint(fmt.Errorf("job %s is not finished: %w", j.ID().Short(), err), "gridctl wait %s", j.ID().Short()))
	} else if err != nil {
		return err
	}
	v := newVerifyView(j, result)
	if err := con.show(v.data()); err != nil {
		return err
	}
	return v.failure("gridctl results " + j.ID().Short() + " --wait")
}

// checkProgress shows each round of check jobs as a progress bar of its own.
type checkProgress struct {
	con    *Console
	first  jobs.JobID // of the round that is shown
	bar    *progress
	outage gridclient.OutageNotice

	waitExplained bool // the user knows that this round waits for other PCs
}

func (p *checkProgress) update(poll gridclient.Poll) {
	if text := p.outage.Next(poll); text != "" {
		p.close()
		p.con.say("%s", text)
	}
	all := poll.Statuses
	state := gridProgress(all...)
	state.failed = 0 // The report explains failed checks.
	if all[0].Job != p.first {
		p.close()
		p.con.say("verifying: running %s again on other PCs", program.Count(state.total, "unit"))
		p.first, p.waitExplained = all[0].Job, false
	}
	if i := slices.IndexFunc(all, func(s gridclient.Status) bool { return s.Undecided.Waits }); i >= 0 && !p.waitExplained {
		p.close()
		p.con.say("%s", all[i].Undecided.Summary())
		p.waitExplained = true
	}
	if p.bar == nil {
		p.bar = p.con.startProgress("agent", &pace.Pace{})
	}
	p.bar.Update(state)
}

func (p *checkProgress) close() {
	if p.bar != nil {
		p.bar.Close()
		p.bar = nil
	}
}

// noteUnverified keeps a job's verify key from being ignored silently.
func noteUnverified(con *Console, j *job.Job) {
	percent := j.Manifest().VerifyPercent
	switch state := j.Ended(); {
	case percent == 0 || state == gridclient.StateSealed: // It has passed, or its submitter chose to skip that.
	case state != "":
		con.warnf("these results may not have been verified, and a job that is %s cannot be", state)
	default:
		con.warnf("this command did not verify the results, although the job has verify: %s%%, which its submitter runs with: gridctl verify %s",
			strconv.FormatFloat(percent, 'f', -1, 64), j.ID().Short())
	}
}
