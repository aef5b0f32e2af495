package calls

import (
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// jobFolder stands for the absolute path of the job's folder.
const jobFolder = "/\U000F0001"

// shell is the state of one shell process. Its parts are never modified in place, so a copy is a snapshot.
type shell struct {
	interpreter string // such as bash
	bindings    *binding
	exportsAll  bool     // set -a
	args        []string // from $0; a last one that is Unknown stands for any number
	folder      *folder  // nil for the job's folder
	pushed      []*folder

	file    string // the script that is being read, as BASH_SOURCE has it
	command *syntax.CallExpr
	stdin   invocation // the code that an interpreter would read there
}

// binding is the latest definition of a variable, or of a function whose name is followed by "()".
type binding struct {
	name, value string           // a function's value is the script that defines it
	function    *syntax.FuncDecl // nil for a function that has several possible definitions
	isExported  bool
	isLocal     bool
	earlier     *binding
	count       int // of earlier bindings
}

func (b *binding) find(name string) *binding {
	for b != nil && b.name != name {
		b = b.earlier
	}
	return b
}

// lookup returns the current binding of a name, or nil.
func (r *reader) lookup(name string) *binding {
	if r.bindings == nil || !r.spend(r.bindings.count/128) {
		return nil
	}
	return r.bindings.find(name)
}

func (r *reader) bind(b binding) {
	if old := r.lookup(b.name); r.exportsAll || old != nil && old.isExported {
		b.isExported = true
	}
	if b.earlier, b.count = r.bindings, 0; r.bindings != nil {
		b.count = r.bindings.count + 1
	}
	r.bindings = &b
}

// forget makes a variable's value Unknown.
func (r *reader) forget(name string) { r.bind(binding{name: name, value: Unknown}) }

// boundSince returns the latest binding of each name that was set after a snapshot.
func (r *reader) boundSince(snapshot *binding) (latest []binding) {
	seen := map[string]bool{}
	for b := r.bindings; b != snapshot && r.spend(1); b = b.earlier {
		if !seen[b.name] {
			latest, seen[b.name] = append(latest, *b), true
		}
	}
	return latest
}

// restoreLocals undoes the local variables of a function, or the assignments before a command's name.
func (r *reader) restoreLocals(snapshot *binding) {
	isLocal := map[string]bool{}
	for b := r.bindings; b != snapshot; b = b.earlier {
		isLocal[b.name] = isLocal[b.name] || b.isLocal
	}
	changed := r.boundSince(snapshot)
	r.bindings = snapshot
	for _, b := range changed {
		if !isLocal[b.name] {
			r.bind(b)
		}
	}
}

// inSubshell reads code whose changes do not outlive it.
func (r *reader) inSubshell(read func()) {
	outer := r.shell
	read()
	r.shell = outer
}

// inBranches reads parts of a script of which at most one runs. Afterwards, everything that they change is Unknown. It reports whether
// a known value was lost.
func (r *reader) inBranches(branches ...func()) (lostValue bool) {
	before, after := r.shell, r.shell
	var changed []binding
	for _, read := range branches {
		read()
		changed = append(changed, r.boundSince(before.bindings)...)
		if r.folder != before.folder && r.peekFolder(r.folder) != r.peekFolder(before.folder) {
			after.folder, lostValue = &folder{name: Unknown}, true
		}
		if !slices.Equal(r.args, before.args) {
			after.args, lostValue = []string{before.args[0], Unknown}, true
		}
		r.shell = before
	}
	r.shell = after
	for _, b := range changed {
		switch old := r.lookup(b.name); {
		case isListed(b.name, "PATH PYTHONPATH"): // The folders of all branches are searched.
			if old != nil && r.spendOn(old.value) {
				b.value = withoutRepeatedFolders(b.value + ":" + old.value)
			}
		case old == nil && b.function == nil, old != nil && (old.value != b.value || old.function != b.function):
			b.value, b.function, lostValue = Unknown, nil, lostValue || old != nil && old.value != Unknown
		}
		r.bind(b)
	}
	return lostValue
}

func withoutRepeatedFolders(searchPath string) string {
	counts := map[string]int{}
	return strings.Join(slices.DeleteFunc(strings.Split(searchPath, ":"), func(entry string) bool {
		counts[entry]++
		return counts[entry] > 1
	}), ":")
}

// folder is a working directory. Its name may have placeholders, which are resolved only if a script is looked up there.
type folder struct {
	name     string
	previous *folder
}

func (r *reader) changeFolder(name string) { r.folder = &folder{name, r.folder} }

func (r *reader) peekFolder(f *folder) string { return r.absolute(".", f, r.peek) }

// absolute returns the clean absolute path of a name in a folder, or Unknown.
func (r *reader) absolute(name string, f *folder, resolve func(string) string) string {
	isRelative := func() bool { return !path.IsAbs(name) && !strings.HasPrefix(name, "~") }
	for name = resolve(name); f != nil && isRelative() && !isUnknown(name) && r.spendOn(name); f = f.previous {
		name = resolve(f.name) + "/" + name
	}
	switch {
	case isUnknown(name) || f != nil && isRelative():
		return Unknown
	case isRelative():
		return path.Join(jobFolder, r.job.Start, name)
	}
	for _, own := range r.job.OwnPaths {
		if rest, isInside := strings.CutPrefix(path.Clean(name)+"/", own+"/"); isInside {
			return path.Join(jobFolder, rest)
		}
	}
	return path.Clean(name)
}

// locate returns a path relative to the job's folder. It returns "" for a path outside it, and Unknown if that cannot be told.
func (r *reader) locate(name string) string {
	switch full := r.absolute(name, r.folder, r.resolve); {
	case full == Unknown:
		return Unknown
	case full == jobFolder:
		return "."
	case strings.HasPrefix(full, jobFolder+"/"):
		return full[len(jobFolder)+1:]
	}
	return ""
}

// localFolders returns the entries of a variable such as PATH that are in the job's folder.
func (r *reader) localFolders(variable string) (folders []string) {
	b := r.lookup(variable)
	if b == nil {
		return nil
	}
	for entry := range strings.SplitSeq(r.resolve(b.value), ":") {
		if entry == "" || !r.spend(1) {
			continue
		}
		if dir := r.locate(entry); dir != "" && dir != Unknown {
			folders = append(folders, dir)
		} else if dir == Unknown && entry != Unknown && variable == "PYTHONPATH" { // A missing program is reported, but a module may be optional.
			r.doubt()
		}
	}
	return folders
}
