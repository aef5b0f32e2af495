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
		args, _ := l.table.Values(j.First, 0).Command(j)
		commands = append(commands, args)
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
			text.Write(source[:min(len(source), maxScript-text.Len())])
			return source
		},
	}
	for _, words := range commands {
		loaded := project.LoadedBy(words, scriptOf(words))
		for _, script := range l.scriptsNamedIn(shellScript(words) + "\n" + text.String()) {
			if script != scriptOf(words) {
				loaded = append(loaded, project.LoadedBy(nil, script)...)
			}
		}
		for _, name := range loaded {
			if l.shared[name] != "" || l.perUnit[name] {
				continue
			}
			if err := l.checkFile(name); err != nil {
				l.note("the imported module %s %v, so it is not sent", name, err)
				continue
			}
			l.shared[name], l.spec.Imports = "an import", append(l.spec.Imports, name)
		}
	}
	slices.Sort(l.spec.Imports)
	l.scriptText = text.String()
	l.withinFileLimit(l.top)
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
