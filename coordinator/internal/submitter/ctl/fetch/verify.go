package fetch

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/delivery"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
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

// NewVerifyCommand returns gridctl verify.
func NewVerifyCommand(con *console.Console, login *logins.Login) *cobra.Command {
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
		Args:    cmdline.Exactly("JOB"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if all && cmd.Flags().Changed("sample") {
				return jobs.Errorf(jobs.Invalid, "--all and --sample exclude each other")
			}
			if asJSON && cmd.Flags().Changed(cmdline.OutputFlagName) && con.Format != console.FormatJSON {
				return jobs.Errorf(jobs.Invalid, "--json and -o %s exclude each other", con.Format)
			}
			if all {
				o.percent = 100
			}
			if asJSON {
				con.Format = console.FormatJSON
			}
			return cmdline.Within(cmd.Context(), o.timeout, func(ctx context.Context) error {
				return login.WithJob(ctx, args[0], func(j *job.Job) error {
					if err := j.CheckCurrent(args[0]); err != nil {
						return err
					}
					return delivery.Verify(ctx, con, j, o.forJob(j.Manifest()))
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
	cmdline.TimeoutFlag(cmd, &o.timeout)
	cmdline.OutputFlag(cmd, &con.Format)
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

// forJob completes the options with those of the job.
func (o *verifyOptions) forJob(m *manifest.Manifest) job.VerifyOptions {
	options := job.VerifyOptions{Percent: o.percent, Units: o.units, Tolerance: *cmp.Or(o.tolerance, &m.Tolerance)}
	if o.percent == 0 && o.units == 0 {
		options.Percent = cmp.Or(m.VerifyPercent, defaultVerifyPercent)
	}
	return options
}
