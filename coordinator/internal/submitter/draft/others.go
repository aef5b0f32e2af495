package draft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/offer"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// FolderOptions decide whether the other files of a job's folder are sent. With the zero value, only the key send_folder and
// offer.DefaultVariable do.
type FolderOptions struct {
	// Send overrules the key send_folder. It is optional.
	Send *bool
	// Answers and Terminal are those of offer.Options.
	Answers  offer.Answers
	Terminal offer.Terminal
	// OwnFiles describes the table, logs and results folder of the command that runs a job. It is optional.
	OwnFiles func(*manifest.Manifest) []fs.FileInfo
	// TableSource is the glob of the result files from which the command makes its table, or "".
	TableSource string
}

// chooseOtherFiles sets d.others.
func (d *Draft) chooseOtherFiles(ctx context.Context, loader *jobfile.Loader, o *Options) (err error) {
	job := loader.Spec()
	options := offer.Options{
		Send: cmp.Or(o.Folder.Send, job.SendFolder), Answers: o.Folder.Answers, Default: os.Getenv(offer.DefaultVariable), Terminal: o.Folder.Terminal,
		Notify:  o.Notify,
		Wording: offer.Wording{Send: "pass --send-folder", Decline: "pass --send-folder=false", Inputs: "--input", Unit: "unit"},
	}
	if d.line == nil {
		options.Wording.Inputs = "the key inputs"
	}
	if d.line == nil && o.Folder.Send == nil {
		options.Wording.Send, options.Wording.Decline = "write send_folder: true in "+d.name, "write send_folder: false in "+d.name
	}
	isRestricted := job.Job.Group != nil || o.Purpose == RunHere // Choose records such a job, even if it gets no files.
	if (o.SkipUnsent || !job.Job.IsNative() && !isRestricted) && options.Send == nil {
		return nil
	}
	tableSource := o.Folder.TableSource
	if tableSource != "" {
		tableSource = path.Join(job.Job.StartFolder, tableSource)
	}
	j := offer.Job{
		Dir: job.Dir, Start: job.Job.StartFolder, UnitFiles: loader.UnitFiles(), Script: ownCodeOf(job), Group: job.Job.Group.NameOrEmpty(), Own: d.ownFiles(&job.Job, o),
		Exclude: func(name string) string { return d.exclusionOf(name, job, tableSource) },
		Reuses:  job.Job.Reuses(), IsLocal: o.Purpose == RunHere,
	}
	for source := range job.Sources(nil) {
		if !source.IsValues() {
			j.Sent = append(j.Sent, source.Path)
		}
	}
	if d.others, err = offer.Choose(ctx, j, options); errors.Is(err, offer.ErrUndecided) {
		err = o.stopOrWarn(fmt.Errorf("%s, because %w", consequences[o.Purpose], err))
	}
	return err
}

// codeRunners are programs and Python modules that run the user's code, although package calls finds no script in their arguments.
var codeRunners = strings.Fields("make gmake snakemake pytest unittest java php gnuplot quarto cmd powershell pwsh")

var (
	// shellComputation matches a command substitution, an assignment, or an expansion that cuts a value.
	shellComputation = regexp.MustCompile(`\$\(|\x60|(^|[\s;])\w+=|\$\{\w+[%#/]`)
	// quietLookup matches shell code that gives no message about a missing file.
	quietLookup = regexp.MustCompile(`[2&]> ?/dev/null|(\[|\btest) +(! +)?-[defrs] `)
)

// mayLackFilesUnnoticed reports whether a word of a command is shell or awk code whose missing files neither a search nor its errors show.
func mayLackFilesUnnoticed(code string) bool {
	return strings.Contains(code, "getline") || shellComputation.MatchString(code) && quietLookup.MatchString(code)
}

// ownCodeOf returns the value for offer.Job.Script: the first script or program of the job's folder that it runs, or else the first of
// codeRunners, or else a checksum of the code in its command. A script that starts to call another keeps its answer.
func ownCodeOf(job *jobfile.Spec) string {
	if !job.Job.IsNative() {
		return ""
	}
	list, runner := job.Followed, ""
	for _, c := range list.Calls {
		switch name := cmp.Or(c.Module, strings.TrimSuffix(path.Base(c.Program), ".exe")); {
		case c.Script != "", c.ProgramFile != "":
			return cmp.Or(c.Script, c.ProgramFile)
		case c.Module != "" && len(job.Scripts) > 0:
			return "-m " + c.Module
		case slices.Contains(codeRunners, name), strings.HasPrefix(c.Program, "./"): // The second is a program that the job builds.
			runner = cmp.Or(runner, name)
		}
	}
	hasCode := slices.ContainsFunc(list.Calls, func(c calls.Call) bool { return c.Code != "" }) || slices.ContainsFunc(job.Job.Args, mayLackFilesUnnoticed)
	if runner == "" && (hasCode || len(list.Functions) > 0 || list.Doubt != "") {
		return jobs.DigestOf(fmt.Appendf(nil, "%q", job.Job.Args)).String()
	}
	return runner
}

// ownFiles adds the job.yaml and its lock file to those of the command.
func (d *Draft) ownFiles(job *manifest.Manifest, o *Options) (own []fs.FileInfo) {
	if o.Folder.OwnFiles != nil {
		own = o.Folder.OwnFiles(job)
	}
	if d.packages.LockFile == "" { // The job is not in a file.
		return own
	}
	return append(own, Existing(d.name, d.packages.LockFile)...)
}

// Existing describes those of some files and folders that exist.
func Existing(paths ...string) (infos []fs.FileInfo) {
	for _, name := range paths {
		if info, err := os.Stat(name); err == nil {
			infos = append(infos, info)
		}
	}
	return infos
}

// exclusionOf is offer.Job.Exclude. An old copy of a file that each unit must write would hide a unit that does not write it.
func (d *Draft) exclusionOf(name string, spec *jobfile.Spec, tableSource string) string {
	switch job := &spec.Job; {
	case job.Reuses() && (slices.Contains(spec.Described, name) || d.line != nil && d.line.ValueFiles[name] > 0):
		return "it has the units' values, so each new row would prevent all reuse"
	case matchesAnyEntry(job.RequiredOutputs, name), tableSource != "" && manifest.EntryMatches(tableSource, name):
		return "the units must write it"
	case matchesAnyEntry(job.RestartFiles, name):
		return "every unit would resume from it"
	case job.Combine != nil && matchesAnyEntry([]string{"units.json", "units"}, name):
		return "the combine step needs that name"
	case d.line != nil && d.line.excludes(name):
		return "the command excludes it"
	}
	return ""
}

func matchesAnyEntry(entries []string, name string) bool {
	return slices.ContainsFunc(entries, func(entry string) bool { return manifest.EntryMatches(entry, name) })
}
