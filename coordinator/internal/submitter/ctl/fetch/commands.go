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
	"idlegrid/coordinator/internal/submitter/ctl/load"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/quantity"
)

// NewResultsCommand returns gridctl results.
func NewResultsCommand(con *console.Console, login *logins.Login) *cobra.Command {
	var o delivery.Options
	var seal, verify bool
	var format string
	cmd := &cobra.Command{
		Use:   "results JOB",
		Short: "Get a job's results from the agents that keep them",
		Long: "results downloads a job's finished units into a folder. When all are accepted, it runs the combine step and\n" +
			"prints its output. Running it again downloads only missing units. An incomplete job gives exit code 3.\n\n" +
			"--follow is --wait, and also prints each unit's standard output as soon as the unit has finished.\n\n" +
			"--table writes one file instead of a folder, with each unit's parameters beside its standard output or, with\n" +
			"--rows, beside the rows of its CSV or JSON. --concat prints the units' standard output in order. --collect also\n" +
			"copies all units' files into one folder. --combine runs the combine step of a corrected job.yaml. With\n" +
			"--collect, --combine, --follow, --partial or --seal, the results folder is written too.\n\n" +
			"--seal lets the agents delete the job's files an hour after all results are saved and verified. On a terminal,\n" +
			"results asks whether to seal.",
		Example: "  gridctl results tour -d results\n  gridctl results tour --wait --seal\n  gridctl results tour --follow\n" +
			"  gridctl results tour --table tour.csv\n  gridctl results tour --combine tour/job.yaml",
		Args: cmdline.Exactly("JOB"),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Seal, o.SkipVerify = delivery.SealingOf(cmd, seal, deliver.SealAsk), !verify
			if len(o.Allow) > 0 && o.Combine == "" {
				return jobs.Errorf(jobs.Invalid, "--allow goes with --combine")
			}
			o.NoFolder = (o.Table != "" || o.Concat) && !o.NeedsFolder()
			if err := applyFollow(con, cmd, &o, format); err != nil {
				return err
			} else if err := o.Check(); err != nil {
				return err
			}
			return withCurrentJob(cmd.Context(), login, args[0], o.Timeout, func(ctx context.Context, j *job.Job) error {
				return runResults(ctx, con, login, j, o)
			})
		},
	}
	o.AddFlags(cmd)
	delivery.AddRiskFlag(cmd, &o.AcceptRisks)
	cmd.Flags().BoolVar(&seal, delivery.SealFlag, false, "seal the job when all of it is here (default: ask on a terminal)")
	cmd.Flags().BoolVar(&verify, "verify", true, "if job.yaml has verify: verify the job with --wait, and before replacing files or sealing it")
	cmd.Flags().BoolVar(&o.Wait, "wait", false, "wait until the job is done")
	cmd.Flags().BoolVar(&o.Follow, "follow", false, "wait, and print each unit's standard output when it finishes")
	cmd.Flags().StringVarP(&format, cmdline.OutputFlagName, "o", "", "with --follow: the `FORMAT` json prints one JSON line per unit")
	cmd.Flags().BoolVar(&o.Concat, "concat", false, "print the standard output of all units instead of writing a folder")
	cmd.Flags().StringVar(&o.Combine, "combine", "", "run the combine step of this job.yaml `FILE` instead of the submitted one")
	cmdline.AllowFlag(cmd, &o.Allow)
	return cmd
}

// withCurrentJob calls use with the named job until a timeout. It refuses a name whose last submission is not on the grid.
func withCurrentJob(ctx context.Context, login *logins.Login, name string, timeout time.Duration, use func(context.Context, *job.Job) error) error {
	return cmdline.Within(ctx, timeout, func(ctx context.Context) error {
		return login.WithJob(ctx, name, func(j *job.Job) error {
			if err := j.CheckCurrent(name); err != nil {
				return err
			}
			return use(ctx, j)
		})
	})
}

// runResults loads any job.yaml of --combine before the wait, so that its mistakes show at once.
func runResults(ctx context.Context, con *console.Console, login *logins.Login, j *job.Job, o delivery.Options) error {
	if o.Combine == "" {
		return delivery.FromGrid(ctx, con, login, j, delivery.Request{Options: o})
	} else if err := j.CheckReadable(); err != nil {
		return err
	}
	source := load.Source{Source: draft.Source{Path: o.Combine}, Allow: o.Allow, Accepted: risk.Accepted{Names: o.AcceptRisks}}
	corrected, err := load.Build(ctx, con, login, source, draft.RunHere)
	if err != nil {
		return err
	}
	combiner := deliver.CombineLocal(corrected.Build, corrected.Plan)
	if combiner == nil {
		return jobs.Errorf(jobs.Invalid, "--combine: %s has no combine step", o.Combine)
	}
	return delivery.FromGrid(ctx, con, login, j, delivery.Request{Options: o, Combiner: combiner, Adviser: corrected.Adviser})
}

// applyFollow checks --follow and its -o, and sets what they imply. Without --follow, GRID_OUTPUT has no effect on results.
func applyFollow(con *console.Console, cmd *cobra.Command, o *delivery.Options, format string) error {
	explicit := cmd.Flags().Changed(cmdline.OutputFlagName)
	switch {
	case !o.Follow && explicit:
		return jobs.Errorf(jobs.Invalid, "-o goes with --follow")
	case !o.Follow:
		return nil
	case o.Concat:
		return jobs.Errorf(jobs.Invalid, "--follow and --concat exclude each other: one prints in order of completion, the other in unit order")
	case !o.Wait && cmd.Flags().Changed("wait"):
		return jobs.Errorf(jobs.Invalid, "--follow always waits, so it does not go with --wait=false")
	case format == console.FormatJSON:
		con.Format, o.FollowJSON = console.FormatJSON, true
	case explicit:
		return jobs.Errorf(jobs.Invalid, "-o %s: expected json", console.Clip(format))
	}
	o.Wait = true
	return nil
}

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
			return withCurrentJob(cmd.Context(), login, args[0], o.timeout, func(ctx context.Context, j *job.Job) error {
				return delivery.Verify(ctx, con, j, o.forJob(j.Manifest()))
			})
		},
	}
	f := cmd.Flags()
	f.Func("sample", "`SIZE` of the sample, such as 5% or 200 (default: verify in job.yaml, or 2%)", o.parseSample)
	f.BoolVar(&all, "all", false, "run every unit again")
	f.Func("tolerance", "relative `DIFFERENCE` up to which numbers are equal (default: compare in job.yaml, or 0)", func(text string) error {
		tolerance, err := jobfile.ParseTolerance(text)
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
		o.percent, err = jobfile.ParsePercent(text)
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
