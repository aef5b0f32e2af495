package jobfile

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"idlegrid/agent/executor"
	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/yamlfile"
)

// commandLoader reads what the units and the combine step run, and their arguments, variables and inputs.
type commandLoader struct {
	*keyReader
	files     *fileSet
	templates *templateSet
}

// programOrCommand reads what the units run, which decides the runtime.
func (l *commandLoader) programOrCommand(f map[string]yamlfile.Field) {
	j := &l.spec.Job
	if !f["command"].Present() {
		j.Runtime, l.spec.Program, j.Args = manifest.RuntimeWasm, l.program(f["program"]), l.args(f["args"])
		if cores := f["cores"]; l.optionalNumber(cores, 1, 1, manifest.MaxCores) > 1 {
			l.Wrong(cores, "needs a native command: a WebAssembly program has one thread", "use more units instead")
		}
		return
	}
	words := l.commandWords(f)
	for _, word := range words {
		l.templates.add(f["command"], word)
	}
	j.Runtime, j.Args = manifest.RuntimeNative, slices.Concat(words, l.args(f["args"]))
	if len(words) > 0 {
		l.shipCommand(f["command"], j.Args)
	}
	if cores := l.optionalNumber(f["cores"], 1, 1, manifest.MaxCores); cores > 1 {
		j.Cores = uint32(cores)
	}
}

func (l *commandLoader) combine(f yamlfile.Field) {
	if !f.Present() {
		return
	}
	values := map[string]yamlfile.Field{"command": f}
	if _, short := f.Node.(*ast.StringNode); !short || !l.spec.Job.IsNative() {
		var ok bool
		if values, ok = l.Fields(f, []string{"command", "program", "args"}); !ok {
			return
		}
	}
	command := values["command"]
	c := &manifest.Combine{Native: command.Present()}
	l.spec.Job.Combine = c
	switch {
	case c.Native:
		c.Args = l.commandWords(values)
		l.refusePlaceholders(command, strings.Join(c.Args, " "))
	case values["program"].Present():
		l.spec.CombineProgram = l.program(values["program"])
	case l.spec.Job.IsNative():
		l.Wrong(f, "has no command", "write combine: {command: python combine.py}")
	default:
		l.spec.CombineProgram = l.spec.Program
	}
	if args := values["args"]; args.Present() {
		items, _ := l.List(args)
		for _, item := range items {
			arg, _ := l.Text(item)
			l.refusePlaceholders(item, arg)
			c.Args = append(c.Args, arg)
		}
	}
	if c.Native && len(c.Args) > 0 {
		l.shipCommand(command, c.Args)
	}
}

func (l *commandLoader) refusePlaceholders(f yamlfile.Field, text string) {
	for _, name := range l.templates.placeholderNames() {
		if strings.Contains(text, "${"+name+"}") {
			l.Wrong(f, fmt.Sprintf("has ${%s}, but combine runs once and has no unit", name), "the units' results are at /in")
		}
	}
}

// commandWords reads the key command: a list of words, or a line that is split into words.
func (l *commandLoader) commandWords(fields map[string]yamlfile.Field) (words []string) {
	f := fields["command"]
	if program := fields["program"]; program.Present() {
		l.Wrong(program, "cannot be used together with command", "keep command for a native program, or program for WebAssembly")
	}
	problems := len(l.Problems)
	if _, isList := f.Node.(*ast.SequenceNode); isList {
		words = l.texts(f)
	} else if line, ok := l.Text(f); ok {
		var err error
		if words, err = splitWords(line); err != nil {
			l.fault(f, line, err)
		}
	}
	switch {
	case len(l.Problems) > problems:
	case len(words) == 0 || words[0] == "":
		l.Wrong(f, "is empty", "write command: python my-script.py")
	case strings.Contains(words[0], "="):
		l.Wrong(f, "starts with a variable assignment", "set variables with env: {NAME: value}")
	case strings.Contains(words[0], " ") && len(manifest.Placeholders(words[0])) == 0 && !path.IsAbs(words[0]) && l.dir.Check(l.inJobFolder(words[0])) != nil:
		l.Wrong(f, fmt.Sprintf("names the program %q, which does not exist", yamlfile.Clip(words[0])), "separate the words of a list by commas")
	default:
		return words
	}
	return nil
}

// shipCommand adds the executable or script that a command starts to the inputs. It rewrites the bare name of a shipped
// executable to ./name, so that agents do not search their PATH for it.
func (l *commandLoader) shipCommand(f yamlfile.Field, words []string) {
	if name := words[0]; !strings.Contains(name, "/") && (calls.HasScriptExtension(name) || l.dir.Check(l.inJobFolder(name)) == nil) {
		words[0] = "./" + name
	}
	if strings.Contains(words[0], "/") && !path.IsAbs(words[0]) {
		l.ship(f, words[0], true)
		return
	}
	if script := calls.ScriptOf(words); calls.HasScriptExtension(script) && !path.IsAbs(script) {
		l.ship(f, script, false)
	}
}

func (l *commandLoader) ship(f yamlfile.Field, word string, executable bool) {
	name, err := l.cleanPath(word)
	if err == nil && l.files.isPathTemplate(name) {
		l.templates.unitInput(pathTemplate{template: template{f, name}, oneFile: true, executable: executable})
		return
	}
	if err == nil {
		err = l.files.checkFile(name)
	}
	if err == nil && (executable || path.Ext(name) == ".sh") {
		err = l.files.checkRunnable(name, executable)
	}
	if err != nil {
		l.fault(f, word, err)
		return
	}
	l.files.shared[name] = f.Name
	l.files.recordEntry(name, name)
}

// shellScript returns the script in a command line such as sh -c SCRIPT, or "".
func shellScript(words []string) string {
	if i := calls.ShellCodeIndex(words); i >= 0 {
		return words[i]
	}
	return ""
}

func (l *commandLoader) args(f yamlfile.Field) []string {
	if !f.Present() {
		return nil
	}
	items, _ := l.List(f)
	var args []string
	for _, item := range items {
		arg, ok := l.Text(item)
		if ok {
			l.templates.add(item, arg)
		}
		args = append(args, arg)
	}
	return args
}

func (l *commandLoader) env(f yamlfile.Field) []manifest.EnvVar {
	if !f.Present() {
		return nil
	}
	entries, _ := l.Entries(f)
	var env []manifest.EnvVar
	for _, e := range entries {
		if !manifest.IsValidEnvName(e.Key) {
			l.Wrong(e.Field, "is no name of a variable, expected text without = and NUL", "")
		}
		value, ok := l.Text(e.Field)
		if ok {
			l.templates.add(e.Field, value)
		}
		env = append(env, manifest.EnvVar{Name: e.Key, Value: value})
	}
	slices.SortFunc(env, func(a, b manifest.EnvVar) int { return strings.Compare(a.Name, b.Name) })
	return env
}

func (l *commandLoader) program(f yamlfile.Field) string {
	if !f.Present() {
		l.missing("program", "write command: python my-script.py, or program: my-job.wasm")
		return ""
	}
	name, ok := l.path(f)
	if !ok {
		return ""
	}
	wasm, err := l.dir.Read(name, manifest.MaxProgram)
	if err != nil {
		l.fault(f, name, err)
		return ""
	}
	l.spec.Sizes[name] = int64(len(wasm))
	digest := jobs.DigestOf(wasm)
	if l.spec.Checked[name] == digest {
		return name
	}
	if l.spec.Support[name], err = executor.Inspect(wasm); err != nil {
		l.Wrong(f, yamlfile.OneLine(err.Error()), jobs.HintOf(err))
		return ""
	}
	l.spec.Checked[name] = digest
	return name
}

func (l *commandLoader) stdin(f yamlfile.Field) string {
	if !f.Present() {
		return ""
	}
	name, ok := l.path(f)
	if !ok {
		return ""
	}
	if l.files.isPathTemplate(name) {
		l.table.Stdin = name
		l.templates.add(f, name)
		l.templates.paths = append(l.templates.paths, pathTemplate{template: template{f, name}, oneFile: true})
		return ""
	}
	if err := l.files.checkFile(name); err != nil {
		l.fault(f, name, err)
	} else if err := manifest.CheckSize(l.spec.Sizes[name], manifest.MaxFile); err != nil {
		l.fault(f, name, jobs.WithHint(err, "list it in inputs, and let the command read it"))
	}
	return name
}

// inputs collects the shared inputs, and the templates of the units' own.
func (l *commandLoader) inputs(f yamlfile.Field) {
	for _, item := range l.oneOrMany(f) {
		pattern, ok := l.path(item)
		if !ok {
			continue
		}
		if l.files.isPathTemplate(pattern) {
			l.templates.unitInput(pathTemplate{template: template{item, pattern}})
			continue
		}
		for _, name := range l.files.matchShared(item, pattern) {
			// Naming a file of a folder or glob once more confirms that it is meant to be sent.
			if first, seen := l.files.shared[name]; seen && l.spec.entries[name] != name {
				l.Wrong(item, fmt.Sprintf("gives %q, which %s gives already", yamlfile.Clip(name), first), "name each file once")
				break
			}
			l.files.shared[name] = item.Name
		}
		if !l.files.withinFileLimit(item) {
			break
		}
	}
}
