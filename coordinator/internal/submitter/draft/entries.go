package draft

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unique"

	"idlegrid/coordinator/internal/submitter/sent"
	"idlegrid/coordinator/internal/submitter/unsent"
	"idlegrid/coordinator/internal/submitter/winpath"
	"idlegrid/jobs/calls"
	"idlegrid/jobs/folders"
	"idlegrid/jobs/manifest"
)

// onePlaceholder matches the value of a variable that only passes on a unit's parameter.
var onePlaceholder = regexp.MustCompile(`^\$\{[^}]*\}$`)

// listEntries sets Entries and, with the unsent ones, Review.
func (d *Draft) listEntries(withUnsent bool) error {
	scripts := calledScripts(d.Spec)
	d.findCredentials(scripts)
	if d.Entries = d.sentEntries(nil); d.line != nil {
		d.line.unnameAdded(slices.DeleteFunc(scripts, func(name string) bool { return !d.hasCredentials[name] }))
		if err := d.line.checkPackageInputs(d.Entries); err != nil {
			return err
		}
	}
	if !withUnsent {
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

// findCredentials examines each script that the job runs or sources, however it has joined the job. It also examines the other files
// that are named like shell scripts, because a loop or another program may source them.
func (d *Draft) findCredentials(called []string) {
	d.hasCredentials = map[string]bool{}
	examine := func(name string) {
		if _, isKnown := d.hasCredentials[name]; !isKnown {
			d.hasCredentials[name] = HasCredentials(filepath.Join(d.Spec.Dir, filepath.FromSlash(name)))
		}
	}
	for _, name := range called {
		examine(name)
	}
	for _, names := range [][]string{d.Spec.Inputs, d.Spec.UnitInputs} {
		for _, name := range names {
			if calls.LanguageOfFile(name, "") == calls.Shell {
				examine(name)
			}
		}
	}
}

// HasCredentials reports whether a script is for a shell and seems to contain a password. One that exists, but cannot be read, counts too.
func HasCredentials(script string) bool {
	text, err := readHead(script)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist) // The block of a split file has no file of its own.
	}
	language := calls.LanguageOfFile(script, text)
	return (language == "" || language == calls.Shell) && sent.MayHoldCredentials(text)
}

// sentEntries lists the files, folders and variables that are sent with a build of the job; see manifest.Spec.Sources.
func (d *Draft) sentEntries(build *manifest.Build) []Entry {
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
		e := Entry{Path: v.Name, Kind: unsent.Variable, Reason: "set by the job", Sent: true, Origin: Named}
		if function, isFunction := strings.CutPrefix(v.Name, calls.FunctionPrefix); isFunction {
			e.Path, e.Reason, e.Origin = strings.TrimRight(function, "%")+"()", "a function of your shell", Added
		}
		if !onePlaceholder.MatchString(v.Value) {
			entries = append(entries, e)
		}
	}
	return entries
}

func (d *Draft) fileEntries(build *manifest.Build) []Entry {
	entries, folder := make([]Entry, 0, len(d.Spec.Inputs)+len(d.Spec.UnitInputs)), os.DirFS(d.Spec.Dir)
	for source := range d.Spec.Sources(build) {
		if wheel, isCopy := d.software.wheels[source.Path]; isCopy {
			entries = append(entries, d.line.contentsOf(wheel)...)
			continue
		}
		reason, origin := causeOf(source)
		e := Entry{Path: source.Path, Kind: unsent.File, Reason: unique.Make(reason).Value(), Sent: true, Origin: origin, Bytes: source.Size}
		isHidden := path.Base(e.Path) != "desktop.ini" && winpath.IsHidden(folder, e.Path) // Explorer writes that file.
		if e.MayBePrivate = isHidden || d.hasCredentials[e.Path]; d.line != nil {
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

func causeOf(s manifest.Source) (reason string, _ Origin) {
	switch {
	case s.Kind == manifest.SourceImported:
		return "imported by a script", Added
	case s.Kind == manifest.SourceCalled:
		return "run or sourced by the job", Added
	case s.Kind == manifest.SourceCompanion:
		return "a companion of another file", Added
	case s.Kind == manifest.SourceOther:
		return "in the job's folder", Matched
	case s.Kind == manifest.SourceValues:
		return "its rows are the units' values", Named
	case s.Kind == manifest.SourceSplit:
		return "split into the units' blocks", Named
	case s.Entry == s.Path:
		return "named in the job", Named
	case s.Entry == "." || strings.HasPrefix(s.Path, s.Entry+"/"):
		return "in the folder " + s.Entry, Matched
	}
	return "matches " + s.Entry, Matched
}

// folderEntry describes one of the job's folders. A line lists a folder only because a path in its command leads there.
func (d *Draft) folderEntry(name string) Entry {
	reason := d.Spec.FolderReasons[name]
	e := Entry{Path: name, Kind: unsent.Folder, Reason: cmp.Or(reason, "named in the job"), Sent: true}
	if reason == "" && d.line == nil {
		e.Origin = Named
	}
	return e
}

// Contents describes the entries that are sent with a build of the job, which may be a subset. If it is nil, all units count.
func (d *Draft) Contents(build *manifest.Build) sent.Job {
	entries := d.Entries
	if build != nil && build.Manifest.Units != d.Spec.Job.Units {
		entries = d.sentEntries(build)
	}
	j := sent.Job{Files: make([]sent.File, 0, len(entries)), Variables: []string{}, Folders: []string{}, Group: d.GroupName()}
	for _, e := range entries {
		switch {
		case !e.Sent:
		case e.Kind == unsent.Folder:
			j.Folders = append(j.Folders, e.Path)
		case e.Kind == unsent.Variable:
			j.Variables = append(j.Variables, e.Path)
		default:
			j.Files = append(j.Files, sent.File{
				Path: e.Path, Bytes: e.Bytes, Reason: e.Reason, Named: e.Origin == Named, Added: e.Origin == Added, MayBePrivate: e.MayBePrivate,
			})
		}
	}
	return j
}
