// Package unsent finds what a job's units will lack, compared with a run in the submitter's folder and shell.
//
// A unit sees only the files and variables that are sent, and many programs fall back to a default instead of failing without
// them. Find reads the job's commands and scripts as text. It cannot see a name that a program computes, and it prefers silence to
// a false alarm where a name is probably an output, because users ignore a note that every job gets.
package unsent

import (
	"cmp"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
)

// Job describes what the units get. Paths are slash-separated, and relative to Dir.
type Job struct {
	Dir       string
	Shared    []string    // the files of every unit
	PerUnit   []string    // the files that only some units get
	Variables Environment // those that the job sets
	Scripts   []Script
	Arguments []Argument

	// Ignored lists the files, folders and globs that no unit needs.
	Ignored []string
	// Explained lists those that are here for another reason than a unit's need, such as outputs and the job's own description. They
	// are missing only if a script names them.
	Explained []string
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
	After    string   // the argument before it
	Values   []string // in some units
}

// Kind is the kind of thing that units lack.
type Kind string

// The kinds, the most telling first.
const (
	File      Kind = "file"      // a file, folder or glob that a script mentions
	Variable  Kind = "variable"  // a variable that a script mentions, and that is set
	Outside   Kind = "outside"   // a mentioned file that is outside the job's folder, and so cannot be sent by that name
	Attribute Kind = "attribute" // an attribute that files lose, and that a script reads or sets
	Locale    Kind = "locale"    // one that the job sets, and that a PC may lack
	Sibling   Kind = "sibling"   // files with the same stem as a sent file
)

// Missing is one thing that units lack.
type Missing struct {
	Kind Kind `json:"kind"`
	// Name is a variable, a path or glob that sends the files, or a phrase for an attribute or locale.
	Name string `json:"name"`
	// Reason is a phrase such as "mentioned in fit.py".
	Reason string `json:"reason"`
}

// String returns the name, with a $ if it is a variable.
func (m Missing) String() string {
	if m.Kind == Variable {
		return "$" + m.Name
	}
	return m.Name
}

// Find returns what the units lack, sorted by kind and name.
func Find(j Job, env Environment) []Missing {
	f := &finder{project: newProject(&j), env: env, found: map[string]Missing{}, named: map[string]bool{}, targets: map[string]*cachedFS{}}
	var mentions []mention
	for _, script := range j.Scripts {
		mentions = append(mentions, mentionsIn(script)...)
	}
	f.noteOutputs(mentions)
	for _, m := range mentions {
		switch m.use {
		case useVariable:
			f.checkVariable(m)
		case useLocale, useLanguage:
			f.checkLocale(m)
		case useAttribute:
			f.add(Attribute, m.text, m.reason())
		case useCommand:
			f.checkFunction(m)
		case useRead:
			f.checkFunction(m) // Another function may call its argument.
			f.checkPath(m)
		case useList, useLabel:
			f.checkPath(m)
		case useBeside:
			f.checkBeside(m)
		case useWrite:
		}
	}
	for _, argument := range j.Arguments {
		f.checkArgument(argument)
	}
	f.findSiblings()
	order := []Kind{File, Variable, Outside, Attribute, Locale, Sibling}
	return slices.SortedFunc(maps.Values(f.found), func(a, b Missing) int {
		return cmp.Or(slices.Index(order, a.Kind)-slices.Index(order, b.Kind), strings.Compare(a.Name, b.Name))
	})
}

type finder struct {
	*project
	env     Environment
	found   map[string]Missing   // by kind and name
	targets map[string]*cachedFS // the folders to which links lead
	named   map[string]bool      // the missing files that an Argument names
}

func (f *finder) add(kind Kind, name, reason string) {
	if key := string(kind) + " " + name; f.found[key] == (Missing{}) {
		f.found[key] = Missing{Kind: kind, Name: name, Reason: reason}
	}
}

// noteOutputs ignores the files that the scripts write: an earlier run may have left them here.
func (f *finder) noteOutputs(mentions []mention) {
	for _, m := range mentions {
		switch name := path.Clean(m.text); {
		case m.use != useWrite || strings.Trim(name, "*./") == "":
		case !m.computed:
			f.written = append(f.written, name)
		case hasFixedPart(name):
			f.explained = append(f.explained, name)
		default:
			f.explained = append(f.explained, "**/"+name)
		}
	}
}

// checkBeside adds a glob that matches other files in the folder of a unit's own file.
func (f *finder) checkBeside(m mention) {
	if len(f.job.PerUnit) > 0 {
		m.text, m.use, m.computed = path.Join(escape(path.Dir(slices.Min(f.job.PerUnit))), m.text), useList, false
		f.checkPath(m)
	}
}

// checkArgument adds an argument that names a file or folder which its unit does not get.
func (f *finder) checkArgument(a Argument) {
	template := a.Template
	option, value, hasOption := strings.Cut(template, "=")
	if hasOption = hasOption && !strings.ContainsAny(option, "/$"); hasOption {
		template = value
	} else {
		option = a.After
	}
	// A unit writes into the folder of its file far more often than it reads all of that.
	if outputOption.MatchString(option) || strings.HasSuffix(template, ".dir}") {
		return
	}
	for _, text := range a.Values {
		if hasOption {
			_, text, _ = strings.Cut(text, "=")
		}
		if name := path.Clean(text); fs.ValidPath(name) && !strings.ContainsAny(name, "*?[") && !f.isExplained(name) && f.lacking(name, mention{}) != "" {
			f.add(File, template, "the command names "+name)
			f.named[name] = true
		}
	}
}
