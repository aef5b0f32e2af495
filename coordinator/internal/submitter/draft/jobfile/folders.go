package jobfile

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/yamlfile"
)

// folderLoader decides which folders exist in a unit without any input.
type folderLoader struct {
	*keyReader
	files     *fileSet
	templates *templateSet
	code      []folders.Code // the job's scripts
}

// manifestReserve is the part of a manifest that selected folders leave for its blobs, its group and the units of a retry.
const manifestReserve = 2 << 10

// emptyFolder is an empty folder that an entry of inputs names or contains.
type emptyFolder struct {
	name  string
	item  yamlfile.Field
	alone bool // the entry names no file
}

// load reads the key folders. The job gets the folders that job.yaml names, and those that package folders selects.
func (l *folderLoader) load(f yamlfile.Field, others []string) {
	deliveries, marks := provenance.UserStore().Deliveries(l.spec.Dir), sync.OnceValue(l.spec.Marks)
	job := folders.Job{FS: l.dir.FS(), Start: l.spec.Job.StartFolder, AddsEmptyOnes: true, Others: others}
	job.DeliveryOf = func(name string) folders.Delivery { return deliveries.Of(name).For(marks()) }
	for _, item := range l.oneOrMany(f) {
		if name, ok := l.path(item); ok && l.requireNative(item) && l.checkFolderName(item, name) {
			job.Named = append(job.Named, name)
		}
	}
	for _, e := range l.files.emptyFolders {
		switch {
		case !e.alone:
			job.InInputs = append(job.InInputs, e.name)
		case l.runsNative():
			job.Named = append(job.Named, e.name)
		default:
			l.Wrong(e.item, fmt.Sprintf("%q is an empty folder", yamlfile.Clip(e.name)), "a WebAssembly program must create its folders itself")
		}
	}
	if l.runsNative() && len(l.Problems) == 0 {
		l.selectFolders(job)
	}
}

func (l *folderLoader) selectFolders(job folders.Job) {
	j := &l.spec.Job
	j.Folders = slices.Compact(slices.Sorted(slices.Values(job.Named)))
	size, _, _ := j.Sizes()
	job.Room = folders.MaxBytes
	for _, name := range j.Folders {
		job.Room -= folders.Size(name)
	}
	job.Room = min(job.Room, manifest.MaxSize-manifestReserve-size)
	job.Command, job.Scripts, job.HasInputs = l.commandCode(), l.code, folders.ParentsOf(maps.Keys(l.files.shared), maps.Keys(l.files.perUnit))
	for _, c := range l.table.Columns {
		job.Values = append(job.Values, c.Values)
	}
	selection := folders.Select(job)
	if selection.Omitted != "" {
		l.note("%s", folders.LimitWarning(selection.Omitted))
	}
	l.spec.SelectedFolders = slices.DeleteFunc(selection.Folders, func(name string) bool { return !manifest.IsValidPath(name) })
	j.Folders = append(j.Folders, l.spec.SelectedFolders...)
	slices.Sort(j.Folders)
}

// commandCode returns the job's commands, variables and outputs. Its text has a line for each word.
func (l *folderLoader) commandCode() folders.Code {
	j, unknown := &l.spec.Job, manifest.Values{}
	for _, name := range l.templates.placeholderNames() { // The name of a placeholder, such as ${data}, mentions no folder. Its values may.
		unknown[name] = "$_"
	}
	words, env := unknown.Command(j)
	commands := []string{manifest.JoinWords(words)}
	if j.Combine != nil {
		words, commands = append(words, j.Combine.Args...), append(commands, manifest.JoinWords(j.Combine.Args))
	}
	for _, v := range env {
		if words = append(words, v.Value); strings.HasPrefix(v.Name, calls.FunctionPrefix) {
			commands = append(commands, "f"+v.Value)
		} else {
			commands = append(commands, "v="+manifest.JoinWords([]string{v.Value}))
		}
	}
	return folders.Code{Text: strings.Join(slices.Concat(words, j.Outputs, j.RequiredOutputs, j.RestartFiles), "\n"), Shell: strings.Join(commands, "\n")}
}

func (l *folderLoader) checkFolderName(item yamlfile.Field, name string) bool {
	if name == "." || strings.Contains(name, "${") || isGlob(name) && !l.dir.IsFolder(name) {
		l.Wrong(item, fmt.Sprintf("%q is not the name of a folder", yamlfile.Clip(name)), "name each folder, without placeholders or globs")
		return false
	}
	for part := name; part != "."; part = path.Dir(part) {
		if l.files.shared[part] != "" || l.files.perUnit[part] {
			l.Wrong(item, fmt.Sprintf("%q is an input file", yamlfile.Clip(part)), "")
			return false
		}
	}
	return true
}
