package delivery

import (
	"cmp"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/coordinator/internal/submitter/results/table"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/coordinator/internal/wording"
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

	hasAsked bool // see askToReplace
}

// AddFlags adds the flags that submit, results and retry share.
func (o *Options) AddFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVarP(&o.Dir, "dir", "d", "", "folder for the results (default NAME-results)")
	cmdline.TimeoutFlag(cmd, &o.Timeout)
	f.BoolVar(&o.Partial, "partial", false, "combine even if units are missing or failed")
	f.BoolVar(&o.Replace, "replace", false, "replace another job's results in the folder once these are complete, and let --collect and --table overwrite files")
	ExportFlags(cmd, &o.Exports)
}

// AddRiskFlag adds --accept-risk to a command that reads no job.
func AddRiskFlag(cmd *cobra.Command, names *[]string) {
	cmd.Flags().StringArrayVar(names, risk.Flag, nil, "deliver the results despite the risk with this `NAME`, such as missing:.env; may be repeated")
}

// Check reports mistakes before any unit runs or is downloaded.
func (o *Options) Check() error {
	return cmp.Or(cmdline.CheckTimeout(o.Timeout), deliver.CheckDestination(o.Options, provenance.UserStore(), false))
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
		o.Columns, err = table.ParseColumns(text)
		return err
	})
	f.StringVar(&o.From, "from", "", "with --table or --concat: read the result file `NAME`, or the one that matches a glob, instead of standard output")
}

// The functions below build the commands that hints suggest. Each repeats the flags that the user gave, so that it delivers the same.

// FetchCommand returns the command that gets the job's results in the same way, once they are there.
func (o *Options) FetchCommand(j *job.Job) string {
	hinted, wait := *o, " --wait"
	if o.Follow {
		wait = " --follow"
		if o.FollowJSON {
			wait += " -o " + console.FormatJSON
		}
	}
	command := "gridctl results " + j.ID().Short() + wait + o.folderArguments(j)
	if o.Combine != "" {
		command += o.combineArguments(o.Combine)
	}
	if o.Partial {
		command += " --partial"
	} else if !o.NoFolder && o.Seal.IsIntended() { // Agents may evict results only if a seal follows.
		command, hinted.Seal = command+" --seal", deliver.SealNow
	}
	if o.SkipVerify {
		command += " --verify=false"
	}
	if command += ExportArguments(o.exportsFromShell()); o.NoFolder || o.Table == "" || hinted.NeedsFolder() {
		return command
	}
	// With --table alone, results writes no folder.
	return command + andThen + "gridctl results " + j.ID().Short() + o.folderArguments(j)
}

// andThen separates two commands in a hint.
const andThen = ", and then: "

// folderArguments returns the flags that another command needs to use the same folder, and to accept the same risks.
func (o *Options) folderArguments(j *job.Job) (flags string) {
	if dir := o.pathFromShell(o.Dir); dir != "" && dir != deliver.DefaultDir(j.Manifest()) {
		flags = " -d " + wording.QuotePath(dir)
	}
	if o.Replace {
		flags += " --replace"
	}
	return flags + risk.Accepted{Names: o.AcceptRisks}.Arguments()
}

// pathFromShell returns a path of this command as the user's next command must spell it. An empty path stays empty.
func (o *Options) pathFromShell(name string) string {
	if o.Origin == "" || name == "" || filepath.IsAbs(name) {
		return name
	}
	if full, err := filepath.Abs(name); err == nil && runtime.GOOS == "windows" { // It also completes \out and D:out.
		return full
	}
	return filepath.Join(o.Origin, name)
}

// exportsFromShell applies pathFromShell to the destinations of the exports.
func (o *Options) exportsFromShell() deliver.Exports {
	exports := o.Exports
	exports.Collect, exports.Table = o.pathFromShell(o.Collect), o.pathFromShell(o.Table)
	return exports
}

// combineArguments returns the flags that run the combine step of a job file.
func (o *Options) combineArguments(jobFile string) string {
	folders := make([]string, len(o.Allow))
	for i, dir := range o.Allow {
		folders[i] = o.pathFromShell(dir)
	}
	return " --combine " + wording.QuotePath(o.pathFromShell(jobFile)) + cmdline.AllowArguments(folders)
}

// overwriteCaveat returns a clause for a hint of resume that repeats --replace, or "". Unlike resume, the suggested command does
// not protect edited files.
func (o *Options) overwriteCaveat() string {
	if !o.Replace || o.Protection.Since.IsZero() {
		return ""
	}
	return ", overwriting even files that you have changed since the submission"
}

// ExportArguments returns the flags for some exports.
func ExportArguments(o deliver.Exports) (flags string) {
	for _, flag := range [][2]string{{"collect", o.Collect}, {"table", o.Table}, {"from", o.From}, {"columns", strings.Join(o.Columns, ",")}} {
		if flag[1] != "" {
			flags += " --" + flag[0] + " " + wording.QuotePath(flag[1])
		}
	}
	if o.Rows {
		flags += " --rows"
	}
	if o.Concat {
		flags += " --concat"
	}
	return flags
}
