package manifest

import (
	"path"
	"slices"
	"strings"
	"unicode"

	"idlegrid/jobs/internal/imports"
)

// maxScript is how much of each script is searched for imports, and how much of all scripts for the names of folders.
const maxScript = 4 << 20

// imports adds the local modules that the job's commands load.
func (l *loader) imports() {
	j := &l.spec.Job
	if len(l.Problems) > 0 {
		return
	}
	var commands []commandLine
	if j.IsNative() {
		commands = l.distinctCommands()
	}
	if j.Combine != nil && j.Combine.Native {
		commands = append(commands, newCommandLine(j.Combine.Args, nil))
	}
	var text strings.Builder
	project := imports.Project{
		IsFile: func(name string) bool { return l.dir.check(name) == nil },
		Read: func(name string) []byte {
			source, err := l.dir.head(name, maxScript)
			if err != nil {
				l.note("%s %v, so the modules that it imports are not sent", name, err)
			}
			if err == nil && !slices.Contains(l.spec.Scripts, name) {
				l.spec.Scripts = append(l.spec.Scripts, name)
			}
			text.Write(source[:min(len(source), maxScript-text.Len())])
			return source
		},
	}
	var loaded []string
	var lines strings.Builder
	searched := map[string]bool{}
	for _, c := range commands {
		script := scriptOf(c.words)
		loaded, searched[script] = append(loaded, project.LoadedBy(c.words, script, c.python...)...), true
		lines.WriteString(shellScript(c.words) + "\n")
	}
	for _, script := range l.scriptsNamedIn(lines.String() + text.String()) {
		if !searched[script] {
			loaded = append(loaded, project.LoadedBy(nil, script)...)
		}
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(loaded))) {
		if l.shared[name] != "" || l.perUnit[name] {
			continue
		}
		if err := l.checkFile(name); err != nil {
			l.note("the imported module %s %v, so it is not sent", name, err)
			continue
		}
		l.shared[name], l.spec.implicit[name], l.spec.Imports = "an import", true, append(l.spec.Imports, name)
	}
	l.scriptText = text.String()
	slices.Sort(l.spec.Scripts)
	l.withinFileLimit(l.top)
}

// commandLine is a command, with the Python that it or its shell runs with -m and -c.
type commandLine struct {
	words  []string
	python []imports.Inline
}

func newCommandLine(words []string, env []EnvVar) commandLine {
	getenv := func(name string) string {
		if i := slices.IndexFunc(env, func(v EnvVar) bool { return v.Name == name }); i >= 0 {
			return env[i].Value
		}
		return ""
	}
	return commandLine{words, append(imports.InlineOf(words), imports.InlineOfShell(shellScript(words), getenv)...)}
}

// newModuleFinder returns a function that lists the local modules which inline Python names. It runs for each unit, so it reads no
// script, looks up each name once, and remembers its last answer.
func (l *loader) newModuleFinder() func([]imports.Inline) []string {
	isFile := map[string]bool{}
	project := imports.Project{
		IsFile: func(name string) bool {
			if _, known := isFile[name]; !known {
				isFile[name] = l.dir.check(name) == nil
			}
			return isFile[name]
		},
		Read: func(string) []byte { return nil },
	}
	var last []imports.Inline
	var modules []string
	return func(python []imports.Inline) []string {
		if !slices.Equal(python, last) {
			last, modules = python, project.LoadedBy(nil, "", python...)
		}
		return modules
	}
}

// distinctCommands returns the command of the first unit, and of each unit that starts other scripts or local modules than those
// before it.
func (l *loader) distinctCommands() (commands []commandLine) {
	j, units := &l.spec.Job, uint64(1)
	templates := []string{scriptOf(j.Args), shellScript(j.Args)}
	for _, python := range newCommandLine(j.Args, j.Env).python {
		templates = append(templates, python.Module)
	}
	mayNameScripts := func(c Column) bool {
		return strings.Contains(strings.Join(templates, " "), "${"+c.Name+"}") || slices.ContainsFunc(c.Values, isScript)
	}
	if slices.ContainsFunc(l.table.Columns, mayNameScripts) {
		units = j.Units
	}
	seen, modulesOf := map[string]bool{}, l.newModuleFinder()
	for n := range units {
		c := newCommandLine(l.table.Values(j.First, n).Command(j))
		scripts := append(l.scriptsNamedIn(shellScript(c.words)), modulesOf(c.python)...)
		if script := scriptOf(c.words); l.shared[script] != "" || l.perUnit[script] {
			scripts = append(scripts, script)
		}
		if key := strings.Join(scripts, "\n"); !seen[key] {
			commands, seen[key] = append(commands, c), true
		}
	}
	return commands
}

// scriptsNamedIn returns the scripts among the inputs that a text names, such as a shell script that starts Python.
func (l *loader) scriptsNamedIn(text string) (scripts []string) {
	isSeparator := func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`|&;<>()[]"',`, r) }
	for word := range strings.FieldsFuncSeq(text, isSeparator) {
		if name := path.Clean(word); isScript(name) && l.shared[name] != "" && !slices.Contains(scripts, name) {
			scripts = append(scripts, name)
		}
	}
	return scripts
}

// scriptOf returns the script that a command line starts, or "".
func scriptOf(words []string) string {
	script := words[0]
	if isInterpreter(script) {
		script = interpretedScript(words)
	}
	if script == "" || path.IsAbs(script) {
		return ""
	}
	return path.Clean(script)
}
