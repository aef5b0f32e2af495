package delivery

import (
	"fmt"
	"path/filepath"
	"runtime"
	"strings"

	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
)

// This file builds the commands that hints suggest. Each repeats the flags that the user gave, so that it delivers the same.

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

// retryCommand returns the command that reruns the failed units, and delivers the results in the same way.
func (o *Options) retryCommand(j *job.Job, rows *results.Rows) string {
	command := "gridctl retry " + j.ID().Short() + raisedLimits(j, rows)
	if o.NoFolder || o.Concat || o.Follow || o.Combine != "" || o.SkipVerify { // retry lacks these flags.
		return command + andThen + o.FetchCommand(j)
	}
	return command + " --wait" + o.folderArguments(j) + ExportArguments(o.exportsFromShell())
}

// raisedLimits returns the flags of retry that double each limit which a failed unit has exceeded.
func raisedLimits(j *job.Job, rows *results.Rows) (flags string) {
	exceeded := func(kind jobs.FailureKind) bool {
		return rows.Any(func(r results.Row) bool {
			return r.Status == ledger.Failed && r.Failure.Kind == kind && !ledger.IsStopped(r.Failure)
		})
	}
	runs := j.Runs()
	last := runs[len(runs)-1].Manifest
	if timeout := min(2*last.Timeout, manifest.MaxTimeout); exceeded(jobs.FailureTimeout) && timeout > last.Timeout && !last.TimeoutIsDefault {
		flags += " --unit-timeout " + timeout.String()
	}
	if memory, ok := raisedMemory(last, rows); ok && exceeded(jobs.FailureMemory) {
		flags += fmt.Sprintf(" --memory %dMiB", max(1, memory>>20))
	}
	return flags
}

// raisedMemory returns twice the memory that the failed units had, and whether a job may have that. If their limit has grown, only
// their failures name it.
func raisedMemory(last *manifest.Manifest, rows *results.Rows) (memory uint64, ok bool) {
	had := last.Memory
	if !last.MemoryGrows() {
		return 2 * had, last.IsNative() || 2*had <= manifest.MaxMemory
	}
	atCeiling := rows.Any(func(r results.Row) bool {
		if limit, known := r.Failure.ExceededMemory(); known {
			had = max(had, limit)
		}
		return had >= last.MemoryCeiling
	})
	return min(2*had, last.MemoryCeiling), !atCeiling
}

// andThen separates two commands in a hint.
const andThen = ", and then: "

// folderArguments returns the flags that another command needs to use the same folder.
func (o *Options) folderArguments(j *job.Job) (flags string) {
	if dir := o.pathFromShell(o.Dir); dir != "" && dir != deliver.DefaultDir(j.Manifest()) {
		flags = " -d " + wording.QuotePath(dir)
	}
	if o.Replace {
		flags += " --replace"
	}
	return flags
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
