package draft

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"idlegrid/coordinator/internal/submitter/offer"
	"idlegrid/coordinator/internal/submitter/unsent"
	"idlegrid/jobs"
	"idlegrid/jobs/calls"
	"idlegrid/jobs/manifest"
)

// FolderOptions decide whether the other files of a job's folder are sent. With the zero value, only the key send_folder does.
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

// chooseOtherFiles is manifest.Options.OtherFiles. It sets d.others.
func (d *Draft) chooseOtherFiles(ctx context.Context, job *manifest.Spec, key *bool, o *Options) (files, folders []string, err error) {
	options := offer.Options{
		Send: cmp.Or(o.Folder.Send, key), Answers: o.Folder.Answers, Terminal: o.Folder.Terminal, Notify: o.Notify,
		Wording: offer.Wording{SendFolder: "--send-folder", Inputs: "--input"},
	}
	if d.line == nil {
		options.Wording.Inputs = "the key inputs"
	}
	if d.line == nil && o.Folder.Send == nil {
		options.Wording.SendFolder = "the key send_folder: true"
	}
	if (o.SkipUnsent || !job.Job.IsNative()) && options.Send == nil { // No result of the search would be used.
		return nil, nil, nil
	}
	j := offer.Job{
		Dir: job.Dir, Script: ownCodeOf(job), Group: job.Job.Group.NameOrEmpty(), Own: d.ownFiles(&job.Job, o),
		Exclude:  func(name string) string { return d.exclusionOf(name, job, o.Folder.TableSource) },
		IsOutput: func(name string) bool { return matchesAnyEntry(job.Job.Outputs, name) },
	}
	for source := range job.Sources(nil) {
		if source.Kind != manifest.SourceValues { // The units get its rows, but not the file.
			j.Sent = append(j.Sent, source.Path)
		}
	}
	d.others, err = offer.Choose(ctx, j, options)
	return d.others.Files, d.others.Folders, err
}

// ownCodeOf returns the value for offer.Job.Script: the first script or program of the job's folder that it runs, or else a checksum of the
// code in its command. A script that starts to call another keeps its answer.
func ownCodeOf(job *manifest.Spec) string {
	list := job.Followed()
	for _, c := range list.Calls {
		if c.Script != "" {
			return c.Script
		} else if c.Module != "" && len(job.Scripts) > 0 {
			return "-m " + c.Module
		}
	}
	if len(list.Functions) > 0 || slices.ContainsFunc(list.Calls, func(c calls.Call) bool { return c.Code != "" }) {
		return jobs.DigestOf(fmt.Appendf(nil, "%q", job.Job.Args)).String()
	}
	return ""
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
func (d *Draft) exclusionOf(name string, spec *manifest.Spec, tableSource string) string {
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

// hasWholeFolder reports whether every unit has all that a run at home would find in the job's folder. A unit lacks the files of the
// other units, and gets its standard input and a split file only as streams.
func (d *Draft) hasWholeFolder() bool {
	s := d.Spec
	isMissingFile := func(e Entry) bool { return !e.Sent && e.Kind == unsent.File }
	return d.others.IsWhole(s.Job.Folders) && (len(s.UnitInputs) == 0 || s.Job.Units == 1) && s.Stdin == "" &&
		(s.Table == nil || s.Table.Stdin == "") && !slices.ContainsFunc(d.Entries, isMissingFile)
}
