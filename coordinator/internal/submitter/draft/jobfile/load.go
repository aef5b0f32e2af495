// Package jobfile turns a job.yaml, or the Definition of a one-line job, into a Spec: a checked job with the files that it names, runs or
// imports. deploy/docs/job-yaml.md describes the keys.
//
// Document.Load takes the steps in order. It reports all problems at once, each with its position and, if possible, a hint, and never
// panics. It reads nothing outside the job's folder; see package jobdir.
//
// # Adding a kind of input
//
// Every file of the user enters a job here, through the fileSet in files.go:
//
//   - A new source of units, like files, table or split, is a method of unitLoader, and is listed in unitSources. The code that reads its
//     format belongs in package sheet.
//   - A new way to name files, like inputs or stdin, is a method of commandLoader in command.go.
//   - A new way to find files that the job does not name is a step of Document.Load, as imports and companions are.
//
// A new key also goes into schema.json, and into Keys if it is at the top level.
package jobfile

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"idlegrid/agent/executor"
	"idlegrid/coordinator/internal/submitter/draft/offer"
	"idlegrid/jobs"
	"idlegrid/jobs/jobdir"
	"idlegrid/jobs/lazy"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/upload"
	"idlegrid/jobs/yamlfile"
)

// Options are the parts of a job that come from its submitter, and never from its files.
type Options struct {
	// Allow lists the folders into which links in the job's folder may lead. Relative paths start at the current folder.
	Allow []string
	// Root is a folder above the document's that becomes the job's folder, or "". The document's paths still start at its own.
	Root string
	// Functions has exported functions of bash, by their variables. Those that the job's scripts call are added to its variables.
	Functions map[string]string
}

// Loader has a job that lacks only the decision about the other files of its folder.
type Loader struct {
	*keyReader
	fields    map[string]yamlfile.Field
	files     *fileSet
	templates *templateSet
	scripts   *scriptLoader
}

// Load checks the job's keys, and everything that they name. Its error is of type yamlfile.Problems. The caller must close the Loader.
func (d *Document) Load(o Options) (*Loader, error) {
	var dir *jobdir.Dir
	root, start, rootErr := offer.Root(o.Root, d.dir)
	allowed, err := jobdir.Allow(o.Allow)
	if err = cmp.Or(rootErr, err); err == nil {
		dir, err = jobdir.Open(root, allowed)
	}
	if err != nil {
		return nil, yamlfile.Problems{{File: d.name, Message: err.Error(), Hint: jobs.HintOf(err)}}
	}
	keys := &keyReader{Reader: &yamlfile.Reader{File: d.name}, top: yamlfile.Field{Node: d.body}, dir: dir, table: &manifest.Table{}, spec: &Spec{
		Recipe: upload.Recipe{
			Job: manifest.Manifest{StartFolder: start},
			Dir: root, Allowed: allowed, Sizes: map[string]int64{}, Checked: map[string]jobs.Digest{}, Executable: map[string]bool{},
			Implicit: map[string]bool{}, CompanionOf: map[string]string{},
		},
		OwnPath: OwnPathOf(root, start, d.dir),
		Support: map[string]executor.Support{}, entries: map[string]string{}, valueFiles: map[string]int64{}, causes: map[string]Cause{},
	}}
	l := &Loader{keyReader: keys, files: &fileSet{keyReader: keys, shared: map[string]string{}, perUnit: map[string]bool{}}, templates: &templateSet{keyReader: keys}}
	l.scripts = &scriptLoader{keyReader: keys, files: l.files, functions: o.Functions, isRead: map[string]bool{}}
	var ok bool
	if l.fields, ok = l.Fields(l.top, Keys()); ok {
		if l.load(); len(l.Problems) == 0 {
			return l, nil
		}
		_, _ = l.Finish(offer.Choice{}) // The remaining steps may find more problems.
	}
	l.Close()
	return nil, l.Problems.Sorted()
}

// Close closes the job's folder.
func (l *Loader) Close() { l.dir.Close() }

func (l *Loader) load() {
	f, j := l.fields, &l.spec.Job
	settings, command := settingLoader{l.keyReader}, commandLoader{l.keyReader, l.files, l.templates}
	j.Quorum, j.MinVersion, j.Name = 1, manifest.Version, settings.name(f["name"])
	command.inputs(f["inputs"])
	command.programOrCommand(f)
	j.Env, l.spec.Stdin = command.env(f["env"]), command.stdin(f["stdin"])
	j.Outputs, j.RequiredOutputs = settings.outputs(f["outputs"]), settings.outputs(f["required_outputs"])
	j.Seed = l.optionalNumber(f["seed"], 0, 1, math.MaxUint64)
	j.Units = (&unitLoader{l.keyReader, l.files, l.templates}).units(f["units"])
	if l.templates.checkTemplates() {
		(&unitFileLoader{l.keyReader, l.files, l.templates}).resolvePaths()
		l.templates.checkShellScript(f["command"])
	}
	settings.load(f)
	j.RestartFiles = settings.restartFiles(f["restart_files"], maps.Keys(l.files.shared))
	command.combine(f["combine"])
	if j.StartFolder != "" && (j.Combine != nil || !j.IsNative()) {
		l.Wrong(l.top, "--root does not go with the keys combine and program", "move the job's file into that folder, and submit it without --root")
	}
	(&packageLoader{l.keyReader, l.files}).load(f)
	l.scripts.imports()
	l.scripts.warnOfStdinName()
	settings.reuse(f["reuse"])
	l.files.addCompanions()
	if f["send_folder"].Present() {
		wanted, _ := l.Flag(f["send_folder"]) // A wrong value is among the problems.
		l.spec.SendFolder = &wanted
	}
}

// Spec returns the job so far. It has its settings, calls and Sources, but not its lists of inputs, its table or its folders.
func (l *Loader) Spec() *Spec { return l.spec }

// parentFolder matches .. as an element of a path, and Python's ways to a folder two levels up.
var parentFolder = lazy.Regexp(`(^|[^\w.])\.\.($|[^\w.])|(?s:\.parent.*\.parent)|\.parents\[|dirname\([\w.]*dirname`)

// MentionsParent reports whether the job's command, values or scripts may refer to a folder above.
func (l *Loader) MentionsParent() bool {
	texts := slices.Concat(l.spec.Job.Args, []string{l.scripts.scriptText.String()})
	for _, v := range l.spec.Job.Env {
		texts = append(texts, v.Value)
	}
	for _, c := range l.table.Columns {
		texts = append(texts, c.Values...)
	}
	return slices.ContainsFunc(texts, func(text string) bool {
		return (strings.Contains(text, "..") || strings.Contains(text, "__file__")) && parentFolder().MatchString(text)
	})
}

// UnitFiles returns the files that some units lack, in any order. A split file has none, because its blocks are not files of the folder.
func (l *Loader) UnitFiles() []string {
	if l.spec.Split != nil || l.spec.Job.Units == 1 {
		return nil
	}
	return slices.DeleteFunc(slices.Collect(maps.Keys(l.files.perUnit)), func(name string) bool { return l.files.shared[name] != "" })
}

// Finish adds the chosen files of the job's folder, selects its folders, and returns the job. Its error is of type yamlfile.Problems.
func (l *Loader) Finish(others offer.Choice) (*Spec, error) {
	if others.SharesUnitFiles {
		l.spec.Job.Features = append(l.spec.Job.Features, manifest.FeatureSharedUnitFiles)
	}
	if len(others.Files) > 0 && l.files.addOthers(others.Files) {
		l.scripts.readOthers()
		l.files.withinFileLimit(l.top)
	}
	l.scripts.noteUnfollowed()
	l.scripts.numberReusedUnits()
	(&folderLoader{l.keyReader, l.files, l.templates, l.scripts.scripts}).load(l.fields["folders"], others.Folders)
	l.listFiles(l.fields["units"])
	(&settingLoader{l.keyReader}).size(l.fields)
	if len(l.Problems) > 0 {
		return nil, l.Problems.Sorted()
	}
	return l.spec, nil
}

// listFiles moves the collected files and the unit table into the Spec.
func (l *Loader) listFiles(units yamlfile.Field) {
	s := l.spec
	maps.DeleteFunc(l.files.perUnit, func(name string, _ bool) bool { return l.files.shared[name] != "" })
	s.Inputs, s.UnitInputs = slices.Sorted(maps.Keys(l.files.shared)), slices.Sorted(maps.Keys(l.files.perUnit))
	if !l.runsNative() {
		clear(s.Executable) // File modes must not change the identity of a WebAssembly job.
	}
	if len(l.Problems) > 0 {
		return
	}
	if len(l.table.Columns) > 0 || len(l.templates.paths) > 0 {
		s.Table = l.table
		if _, err := s.Table.EncodeWithin(tableLimit(len(s.UnitInputs))); err != nil {
			l.Wrong(units, err.Error(), "move large values into input files, or split the job")
		}
	}
	l.files.reportSkipped()
	l.templates.noteForeignPlaceholders()
}
