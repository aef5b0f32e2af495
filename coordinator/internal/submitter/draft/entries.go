package draft

import (
	"os"
	"path"
	"slices"
	"strings"
	"unique"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/coordinator/internal/submitter/draft/winpath"
	"idlegrid/jobs/upload"
)

// listEntries sets Entries and, with the unsent ones, Review.
func (d *Draft) listEntries(withUnsent bool) error {
	if d.Entries = d.sentEntries(nil); !withUnsent {
		return nil
	}
	missing, err := d.findUnsent()
	for _, m := range missing {
		d.Entries = append(d.Entries, Entry{Path: m.Name, Kind: m.Kind, Reason: m.Reason, MayBeOutput: m.MayBeOutput, CoversPassword: m.CoversPassword})
	}
	if err == nil {
		_, d.Review.Mentioned = d.Missing()
	}
	return err
}

// sentEntries lists the files, folders and variables that are sent with a build of the job; see jobfile.Spec.Sources.
func (d *Draft) sentEntries(build *upload.Build) []Entry {
	entries := d.fileEntries(build)
	hasFiles := map[string]bool{}
	for _, e := range entries {
		folders.AddWithParents(hasFiles, path.Dir(e.Path))
	}
	for _, name := range d.Spec.Job.Folders {
		if !hasFiles[name] {
			entries = append(entries, d.folderEntry(name))
		}
	}
	for _, v := range d.Spec.Job.Env {
		e := Entry{Path: v.Name, Kind: unsent.Variable, Reason: "set by the job", Sent: true, Origin: jobfile.Named}
		if function, isFunction := strings.CutPrefix(v.Name, calls.FunctionPrefix); isFunction {
			e.Path, e.Reason, e.Origin = strings.TrimRight(function, "%")+"()", "a function of your shell", jobfile.Added
		}
		if !jobfile.IsPlaceholder(v.Value) {
			entries = append(entries, e)
		}
	}
	return entries
}

func (d *Draft) fileEntries(build *upload.Build) []Entry {
	entries, folder := make([]Entry, 0, len(d.Spec.Inputs)+len(d.Spec.UnitInputs)), os.DirFS(d.Spec.Dir)
	for source := range d.Spec.Sources(build) {
		if wheel, isCopy := d.software.wheels[source.Path]; isCopy {
			entries = append(entries, contentsOf(wheel)...)
			continue
		}
		e := Entry{Path: source.Path, Kind: unsent.File, Reason: unique.Make(source.Reason).Value(), Sent: true, Origin: source.Origin, Bytes: source.Size}
		if path.Base(e.Path) != "desktop.ini" && winpath.IsHidden(folder, e.Path) { // Explorer writes that file.
			e.Concern = "it is hidden"
		}
		if d.line != nil {
			d.line.explain(&e, source.Entry)
		}
		entries = append(entries, e)
	}
	if d.line != nil {
		entries = append(entries, d.line.valueFileEntries(entries)...)
	}
	slices.SortFunc(entries, func(a, b Entry) int { return strings.Compare(a.Path, b.Path) })
	return entries
}

func (d *Draft) folderEntry(name string) Entry {
	if reason := d.Spec.FolderReasons[name]; reason != "" {
		return Entry{Path: name, Kind: unsent.Folder, Reason: reason, Sent: true}
	}
	return Entry{Path: name, Kind: unsent.Folder, Reason: "named in the job", Sent: true, Origin: jobfile.Named}
}
