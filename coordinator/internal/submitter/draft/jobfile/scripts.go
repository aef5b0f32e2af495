package jobfile

import (
	"path"
	"slices"
	"strings"
	"unicode"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/draft/imports"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// scriptLoader follows the job's commands into its scripts, and adds the files that those run or import.
type scriptLoader struct {
	*keyReader
	files     *fileSet
	functions map[string]string // see Options.Functions

	scripts    []folders.Code  // that the job runs or imports
	scriptText strings.Builder // of all those scripts
	isRead     map[string]bool // those scripts
}

// maxScript is how much of each script is searched for imports, and how much of all scripts for the names of folders.
const maxScript = 4 << 20

// imports adds the local scripts that the job's commands run, and the local modules that those load.
func (l *scriptLoader) imports() {
	if len(l.Problems) > 0 {
		return
	}
	project := imports.Project{IsFile: l.files.newFileCheck(), Read: l.readScript}
	list := l.followCommands(project.IsFile)
	l.spec.Followed = list
	// A compiled program is sent only if the job names it, because a script may build its own.
	list.Calls = slices.DeleteFunc(slices.Clone(list.Calls), func(c calls.Call) bool { return c.Language == "" && !l.files.isSent(c.Script) })
	loaded := project.LoadedBy(list.Calls...)
	loaded = append(loaded, project.LoadedBy(l.scriptsNamedIn(append(l.shellTexts(), l.scriptText.String()))...)...)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(loaded))) {
		if l.files.addImplicit(name, "the imported module", asImport) {
			l.files.shared[name], l.spec.Imports = "an import", append(l.spec.Imports, name)
		}
	}
	l.checkCalledScripts(list.Calls)
	slices.Sort(l.spec.Scripts)
	l.files.withinFileLimit(l.top)
}

// readScript returns the code of a script that the job runs or imports, and records it.
func (l *scriptLoader) readScript(name string) []byte {
	source, err := l.readCode(name)
	if source = l.spec.OwnPath.MadeRelative(source); err != nil {
		l.note("%s %v, so the modules that it imports are not sent", name, err)
	} else if !l.isRead[name] {
		l.spec.Scripts, l.isRead[name] = append(l.spec.Scripts, name), true
		start := l.scriptText.Len()
		l.scriptText.Write(source[:min(len(source), maxScript-start)])
		l.addScript(name, l.scriptText.String()[start:])
	}
	return source
}

func (l *scriptLoader) addScript(name, text string) {
	language := calls.LanguageOfFile(name, text)
	isPlain := language == "" && !calls.IsNotebook(name) && !strings.HasPrefix(text, "#!") && !strings.Contains(text, "\x00") // A shell runs it.
	code := folders.Code{Text: text}
	if language == calls.Shell || isPlain {
		code.Shell = text
	}
	l.scripts = append(l.scripts, code)
}

// readCode returns the start of a script, or the code in the start of a notebook.
func (l *scriptLoader) readCode(name string) ([]byte, error) {
	source, err := l.dir.Head(name, maxScript)
	if err != nil || !calls.IsNotebook(name) {
		return source, err
	}
	if len(source) == maxScript {
		l.note("only the first %d MiB of %s are searched for local modules: clear its outputs", maxScript>>20, name)
	}
	return []byte(calls.NotebookCode(string(source))), nil
}

// checkCalledScripts handles the scripts that were added because a command runs them. A fault is only a note, because the call may
// be in a branch that no unit takes.
func (l *scriptLoader) checkCalledScripts(list []calls.Call) {
	for _, c := range list {
		if !l.spec.Implicit[c.Script] {
			continue
		}
		if c.IsExecuted { // Files on Windows have no such bit.
			l.spec.Executable[c.Script] = true
		}
		if l.spec.causes[c.Script] != asCalled && (c.IsExecuted || c.Language == calls.Shell) {
			if err := l.files.checkRunnable(c.Script, false); err != nil {
				l.note("%s %v: %s", c.Script, err, jobs.HintOf(err))
			}
		}
		l.spec.causes[c.Script] = asCalled
	}
}

// shellTexts returns the scripts of the job's sh -c, and the values that are inserted into them.
func (l *scriptLoader) shellTexts() (texts []string) {
	j := &l.spec.Job
	if j.Combine != nil && j.Combine.Native {
		texts = append(texts, shellScript(j.Combine.Args))
	}
	if !j.IsNative() {
		return texts
	}
	script := shellScript(j.Args)
	for _, c := range l.table.Columns {
		if slices.Contains(manifest.Placeholders(script), c.Name) {
			texts = append(texts, c.Values...)
		}
	}
	return append(texts, script)
}

// scriptsNamedIn returns the scripts among the shared inputs that some texts name. They may run in a way that is not a known call, as
// through Python's subprocess.
func (l *scriptLoader) scriptsNamedIn(texts []string) (scripts []calls.Call) {
	isSeparator := func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`|&;<>()[]"',`, r) }
	isFound := map[string]bool{}
	for _, text := range texts {
		for word := range strings.FieldsFuncSeq(text, isSeparator) {
			if name := l.inJobFolder(word); l.files.shared[name] != "" && !path.IsAbs(word) && !isFound[name] && calls.HasScriptExtension(name) {
				scripts, isFound[name] = append(scripts, calls.Call{Script: name, Dir: l.spec.Job.StartFolder}), true
			}
		}
	}
	return scripts
}

// readOthers reads those of the folder's other files that are scripts which the job starts. It adds no file, because the user has seen
// the list.
func (l *scriptLoader) readOthers() {
	imports.Project{IsFile: l.files.isSent, Read: l.readScript}.LoadedBy(l.scriptsNamedIn(l.linesThatMayRunScripts())...)
	slices.Sort(l.spec.Scripts)
}

// linesThatMayRunScripts leaves out most comments, because a folder often has scripts that the code only refers to, such as setup.py.
// Their packages would change the job.
func (l *scriptLoader) linesThatMayRunScripts() []string {
	lines := l.shellTexts()
	for _, script := range l.scripts {
		for line := range strings.Lines(script.Text) {
			if !strings.HasPrefix(strings.TrimSpace(line), "#") && (script.Shell != "" || strings.ContainsAny(line, `"'`)) {
				lines = append(lines, line)
			}
		}
	}
	return lines
}
