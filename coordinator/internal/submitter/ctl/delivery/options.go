package delivery

import (
	"cmp"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
)

// Options are the flags of the commands that deliver results.
type Options struct {
	deliver.Options
	Timeout time.Duration
	Combine string   // job.yaml whose combine step replaces the job's
	Allow   []string // the folders of --allow, for that job.yaml and for hints
	Replay  *Replay  // prints the units' output if the folder is temporary

	FollowJSON bool // --follow has -o json
	// Origin is the folder to which the paths are relative, if the user's shell is in another one, as it can be for resume.
	Origin string
}

// AddFlags adds the flags that submit, results and retry share.
func (o *Options) AddFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVarP(&o.Dir, "dir", "d", "", "folder for the results (default NAME-results)")
	cmdline.TimeoutFlag(cmd, &o.Timeout)
	f.BoolVar(&o.Partial, "partial", false, "combine even if units are missing or failed")
	f.BoolVar(&o.Replace, "replace", false, "replace another job's results in the folder once these are complete, and let --collect overwrite files")
	ExportFlags(cmd, &o.Exports)
}

// Check reports mistakes before any unit runs.
func (o *Options) Check() error {
	return cmp.Or(cmdline.CheckTimeout(o.Timeout), deliver.CheckDestination(o.Options, results.UserWritten(), false))
}

// NeedsFolder reports whether the flags make results write a folder even with --table or --concat.
func (o *Options) NeedsFolder() bool {
	return o.Collect != "" || o.Follow || o.Partial || o.Combine != "" || o.Seal == deliver.SealNow
}

// CheckWaitFlags refuses, for a command that submits a job, the flags that have no effect without --wait.
func (o *Options) CheckWaitFlags(cmd *cobra.Command) error {
	switch {
	case o.Wait:
	case cmd.Flags().Changed("dir") || cmd.Flags().Changed(cmdline.TimeoutFlagName) || o.Partial:
		return jobs.Errorf(jobs.Invalid, "-d, --timeout and --partial go with --wait")
	case o.Replace || o.Any():
		return jobs.Errorf(jobs.Invalid, "--replace, --collect and --table go with --wait")
	case cmd.Flags().Changed(SealFlag):
		return jobs.Errorf(jobs.Invalid, "--seal goes with --wait")
	}
	return nil
}

// SealFlag is the name of --seal, whose default differs between the commands.
const SealFlag = "seal"

// SealingOf reads --seal. byDefault applies without that flag.
func SealingOf(cmd *cobra.Command, seal bool, byDefault deliver.Sealing) deliver.Sealing {
	switch {
	case !cmd.Flags().Changed(SealFlag):
		return byDefault
	case seal:
		return deliver.SealNow
	}
	return deliver.SealNever
}

// ExportFlags adds --collect and the flags of TableFlags.
func ExportFlags(cmd *cobra.Command, o *deliver.Exports) {
	cmd.Flags().StringVar(&o.Collect, "collect", "", "copy the result files of all units into `FOLDER`")
	TableFlags(cmd, o)
}

// TableFlags adds --table and the flags that go with it.
func TableFlags(cmd *cobra.Command, o *deliver.Exports) {
	f := cmd.Flags()
	f.StringVar(&o.Table, "table", "", "write the units' output and parameters to `FILE` (.csv or .jsonl)")
	f.BoolVar(&o.Rows, "rows", false, "with --table: join the CSV or JSON that the units give under one header")
	f.Func("columns", "with --rows: the `NAMES` of the columns, such as a,b, if the units' CSV has no header", func(text string) (err error) {
		o.Columns, err = results.ParseColumns(text)
		return err
	})
	f.StringVar(&o.From, "from", "", "with --table or --concat: read the result file `NAME`, or the one that matches a glob, instead of standard output")
}
