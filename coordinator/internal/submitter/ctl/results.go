package ctl

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
)

// resultsOptions are the flags of the commands that deliver results.
type resultsOptions struct {
	deliver.Options
	timeout time.Duration
	combine string   // job.yaml whose combine step replaces the job's
	allow   []string // the folders of --allow, for that job.yaml and for hints
	replay  *replay  // prints the units' output if the folder is temporary

	followJSON bool // --follow has -o json
	// origin is the folder to which the paths are relative, if the user's shell is in another one, as it can be for resume.
	origin string
}

func (o *resultsOptions) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVarP(&o.Dir, "dir", "d", "", "folder for the results (default NAME-results)")
	addTimeout(cmd, &o.timeout)
	f.BoolVar(&o.Partial, "partial", false, "combine even if units are missing or failed")
	f.BoolVar(&o.Replace, "replace", false, "replace another job's results in the folder once these are complete, and let --collect overwrite files")
	exportFlags(cmd, &o.Exports)
}

// check reports mistakes before any unit runs.
func (o *resultsOptions) check() error {
	return cmp.Or(checkTimeout(o.timeout), deliver.CheckDestination(o.Options, results.UserWritten(), false))
}

// needsFolder reports whether the flags make results write a folder even with --table or --concat.
func (o *resultsOptions) needsFolder() bool {
	return o.Collect != "" || o.Follow || o.Partial || o.combine != "" || o.Seal == deliver.SealNow
}

// checkWaitFlags refuses, for a command that submits a job, the flags that have no effect without --wait.
func (o *resultsOptions) checkWaitFlags(cmd *cobra.Command) error {
	switch {
	case o.Wait:
	case cmd.Flags().Changed("dir") || cmd.Flags().Changed(timeoutFlag) || o.Partial:
		return jobs.Errorf(jobs.Invalid, "-d, --timeout and --partial go with --wait")
	case o.Replace || o.Any():
		return jobs.Errorf(jobs.Invalid, "--replace, --collect and --table go with --wait")
	case cmd.Flags().Changed(sealFlag):
		return jobs.Errorf(jobs.Invalid, "--seal goes with --wait")
	}
	return nil
}

const sealFlag = "seal"

// sealingOf reads --seal. byDefault applies without that flag.
func sealingOf(cmd *cobra.Command, seal bool, byDefault deliver.Sealing) deliver.Sealing {
	switch {
	case !cmd.Flags().Changed(sealFlag):
		return byDefault
	case seal:
		return deliver.SealNow
	}
	return deliver.SealNever
}

func newResultsCommand(con *Console, login *Login) *cobra.Command {
	var o resultsOptions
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
		Args: exactly("JOB"),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Seal, o.SkipVerify, o.Overwrite = sealingOf(cmd, seal, deliver.SealAsk), !verify, true
			if len(o.allow) > 0 && o.combine == "" {
				return jobs.Errorf(jobs.Invalid, "--allow goes with --combine")
			}
			o.NoFolder = (o.Table != "" || o.Concat) && !o.needsFolder()
			if err := applyFollow(con, cmd, &o, format); err != nil {
				return err
			}
			return runResults(cmd.Context(), con, login, args[0], o)
		},
	}
	o.flags(cmd)
	cmd.Flags().BoolVar(&seal, sealFlag, false, "seal the job when all of it is here (default: ask on a terminal)")
	cmd.Flags().BoolVar(&verify, "verify", true, "if job.yaml has verify: verify the job with --wait, and before replacing files or sealing it")
	cmd.Flags().BoolVar(&o.Wait, "wait", false, "wait until the job is done")
	cmd.Flags().BoolVar(&o.Follow, "follow", false, "wait, and print each unit's standard output when it finishes")
	cmd.Flags().StringVarP(&format, outputFlagName, "o", "", "with --follow: the `FORMAT` json prints one JSON line per unit")
	cmd.Flags().BoolVar(&o.Concat, "concat", false, "print the standard output of all units instead of writing a folder")
	cmd.Flags().StringVar(&o.combine, "combine", "", "run the combine step of this job.yaml `FILE` instead of the submitted one")
	allowFlag(cmd, &o.allow)
	return cmd
}

func runResults(ctx context.Context, con *Console, login *Login, name string, o resultsOptions) error {
	if err := o.check(); err != nil {
		return err
	}
	return within(ctx, o.timeout, func(ctx context.Context) error {
		return login.withJob(ctx, name, func(j *job.Job) error {
			if err := j.CheckCurrent(name); err != nil {
				return err
			} else if o.combine != "" {
				return deliverWithCombine(ctx, con, login, j, o)
			}
			return deliverJob(ctx, con, login, j, request{options: o})
		})
	})
}

// deliverWithCombine loads the job.yaml of --combine before the wait, so that its mistakes show at once.
func deliverWithCombine(ctx context.Context, con *Console, login *Login, j *job.Job, o resultsOptions) error {
	if err := j.CheckReadable(); err != nil {
		return err
	}
	corrected, err := loadJob(ctx, con, login, jobSource{Source: draft.Source{Path: o.combine}, allow: o.allow})
	if err != nil {
		return err
	}
	combiner := deliver.CombineLocal(corrected.build, corrected.plan)
	if combiner == nil {
		return jobs.Errorf(jobs.Invalid, "--combine: %s has no combine step", o.combine)
	}
	return deliverJob(ctx, con, login, j, request{options: o, combiner: combiner, adviser: corrected.Adviser})
}
