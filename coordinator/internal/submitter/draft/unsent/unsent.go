package unsent

import (
	"cmp"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"idlegrid/jobs/notice"
)

// Job describes what the units get. Paths are slash-separated, and relative to Dir.
type Job struct {
	Dir       string
	Start     string      // the subfolder in which the units start, or ""
	Shared    []string    // the files of every unit
	PerUnit   []string    // the files that only some units get
	Variables Environment // those that the job sets
	Scripts   []Script
	Arguments []Argument

	// Ignored lists the files, folders and globs that no unit needs.
	Ignored []string

	RunsOnLinux bool // some units may
	IgnoresCase bool // a direct run does, in the names of files
	GetsPaths   bool // the scripts get paths as arguments, and may append their own names to those

	// OnLocale receives each category, such as LC_COLLATE, in which the scripts need the user's locale. It is optional.
	OnLocale func(category, locale string)
}

// Script is a text that the units run.
type Script struct {
	Name string // its path, whose extension selects the language; "" for a command line in the syntax of a shell
	Text string
}

// Placeholder may stand in a Script for a value that differs between units.
const Placeholder = "${GRID_PARAM}"

// Argument is an argument of the command that differs between units.
type Argument struct {
	Template string
	Values   []string // in some units
}

// Kind is the kind of thing that units lack.
type Kind string

// The kinds, the most telling first.
const (
	File      Kind = "file"      // a file, folder or glob that a script mentions
	Variable  Kind = "variable"  // a variable that a script mentions, and that is set
	Outside   Kind = "outside"   // a mentioned file that is outside the job's folder, and so cannot be sent by that name
	Spelling  Kind = "spelling"  // a mentioned path that finds its files on Windows, but not on Linux
	Attribute Kind = "attribute" // an attribute that files lose, and that a script reads or sets
	Folder    Kind = "folder"    // a folder into which a unit could not write, because the unit lacks it
)

// Missing is one thing that units lack.
type Missing struct {
	Kind Kind `json:"kind"`
	// Name is a variable, a path or glob that sends the files, or a phrase for an attribute.
	Name string `json:"name"`
	// Reason is a phrase such as "mentioned in fit.py".
	Reason string `json:"reason"`
	// MayBeOutput is a mentioned file, folder or glob that the units may only write. It is empty if they are known to lack the thing.
	MayBeOutput string `json:"may_be_output,omitempty"`
	// CoversPassword is set for a folder or glob with a file that seems to contain a password.
	CoversPassword bool `json:"covers_password,omitempty"`
}

// String returns the name, with a $ if it is a variable.
func (m Missing) String() string {
	if m.Kind == Variable {
		return "$" + m.Name
	}
	return m.Name
}

// Risk returns the topic under which a user can accept that units lack the thing.
func (m Missing) Risk() notice.Topic {
	switch m.Kind { //nolint:exhaustive // All other kinds are paths.
	case Variable:
		return notice.UnsetVariable.About(m.Name)
	case Attribute:
		return notice.FileAttribute.About(m.Name[strings.LastIndex(m.Name, " ")+1:])
	}
	return notice.MissingFile.About(m.Name)
}

// Covers reports whether sending this folder or glob also sends another, different thing.
func (m Missing) Covers(other Missing) bool {
	return m.Kind == File && other.Kind == File && !m.IsTooBroad() && m.Name != other.Name && matches(m.Name, other.Name) && !matches(other.Name, m.Name)
}

// IsWholeFolder reports whether the thing is a folder or glob that would send all files of the job's folder, including private ones.
func (m Missing) IsWholeFolder() bool { return m.Kind == File && strings.Trim(m.Name, "./*") == "" }

// IsTooBroad reports whether a hint must not suggest the thing as an input.
func (m Missing) IsTooBroad() bool { return m.CoversPassword || m.IsWholeFolder() }

// IsAmong reports whether the thing is one of some files, or a folder or glob that has one.
func (m Missing) IsAmong(files []string) bool {
	return m.Kind == File && slices.ContainsFunc(files, func(name string) bool { return m.IsWholeFolder() || matches(m.Name, name) })
}

// Find returns what the units lack, sorted by kind and name.
func Find(j Job, env Environment) []Missing {
	f := &finder{project: newProject(&j), env: env, found: map[string]Missing{}, targets: map[string]*cachedFS{}}
	var mentions, locales []mention
	for _, script := range j.Scripts {
		mentions = append(mentions, mentionsIn(script)...)
	}
	for _, m := range mentions {
		switch m.use {
		case useVariable:
			f.checkVariable(m)
		case useLocale, useLanguage:
			locales = append(locales, m)
		case useAttribute:
			f.add(Attribute, m.text, m.reason())
		case useCommand:
			f.checkFunction(m)
		case useName:
			f.checkFunction(m) // Another function may call its argument.
			f.checkPath(m)
		case useList:
			f.checkPath(m)
		case useOutput:
		}
	}
	for _, argument := range j.Arguments {
		f.checkArgument(argument)
	}
	if j.OnLocale != nil {
		f.checkLocales(locales)
	}
	f.checkLinks()
	order := []Kind{Spelling, File, Variable, Outside, Attribute}
	return slices.SortedFunc(maps.Values(f.found), func(a, b Missing) int {
		return cmp.Or(slices.Index(order, a.Kind)-slices.Index(order, b.Kind), strings.Compare(a.Name, b.Name))
	})
}

type finder struct {
	*project
	env     Environment
	found   map[string]Missing   // by kind and name
	targets map[string]*cachedFS // the folders to which links lead
}

func (f *finder) add(kind Kind, name, reason string) {
	f.addMissing(Missing{Kind: kind, Name: name, Reason: reason})
}

func (f *finder) addMissing(m Missing) {
	if key := string(m.Kind) + " " + m.Name; f.found[key] == (Missing{}) {
		m.CoversPassword = m.Kind == File && !f.lacksFile(m.Name) && f.coversPassword(m.Name)
		f.found[key] = m
	}
}

// checkArgument adds an argument that names a file or folder which no unit gets.
func (f *finder) checkArgument(a Argument) {
	for _, text := range a.Values {
		name := path.Join(f.job.Start, optionValue(text))
		if !fs.ValidPath(name) || path.IsAbs(optionValue(text)) || strings.ContainsAny(name, "*?[") {
			continue
		}
		if lacks, _ := f.lacksListed(name, name != path.Clean(f.job.Start) && !f.folders[name]); lacks || f.lacksFile(name) {
			f.addMissing(Missing{Kind: File, Name: f.inJobFolder(optionValue(a.Template)), Reason: "the command names " + name, MayBeOutput: name})
		}
	}
}

// optionValue returns the value in a word such as --config=a.ini, or else the word.
func optionValue(word string) string {
	if option, value, found := strings.Cut(word, "="); found && !strings.ContainsAny(option, "/$") {
		return value
	}
	return word
}
