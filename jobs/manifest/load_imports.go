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
	var commands [][]string
	if j.IsNative() {
		commands = l.distinctCommands()
	}
	if j.Combine != nil && j.Combine.Native {
		commands = append(commands, j.Combine.Args)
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
	for _, words := range commands {
		loaded, searched[scriptOf(words)] = append(loaded, project.LoadedBy(words, scriptOf(words))...), true
		lines.WriteString(shellScript(words) + "\n")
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

// distinctCommands returns the command of the first unit, and of each unit that starts other scripts than those before it.
func (l *loader) distinctCommands() (commands [][]string) {
	j, units := &l.spec.Job, uint64(1)
	mayNameScripts := func(c Column) bool {
		return strings.Contains(scriptOf(j.Args)+shellScript(j.Args), "${"+c.Name+"}") || slices.ContainsFunc(c.Values, isScript)
	}
	if slices.ContainsFunc(l.table.Columns, mayNameScripts) {
		units = j.Units
	}
	seen := map[string]bool{}
	for n := range units {
		words, _ := l.table.Values(j.First, n).Command(j)
		scripts := l.scriptsNamedIn(shellScript(words))
		if script := scriptOf(words); l.shared[script] != "" || l.perUnit[script] {
			scripts = append(scripts, script)
		}
		if key := strings.Join(scripts, "\n"); !seen[key] {
			commands, seen[key] = append(commands, words), true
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
