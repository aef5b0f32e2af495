package manifest

import (
	"bytes"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"idlegrid/jobs/calls"
	"idlegrid/jobs/yamlfile"
)

// programOrCommand reads what the units run, which decides the runtime.
func (l *loader) programOrCommand(f map[string]yamlfile.Field) {
	j := &l.spec.Job
	if !f["command"].Present() {
		j.Runtime, l.spec.Program, j.Args = RuntimeWasm, l.program(f["program"]), l.args(f["args"])
		if cores := f["cores"]; l.optionalNumber(cores, 1, 1, MaxCores) > 1 {
			l.Wrong(cores, "needs a native command: a WebAssembly program has one thread", "use more units instead")
		}
		return
	}
	words := l.commandWords(f)
	for _, word := range words {
		l.template(f["command"], word)
	}
	j.Runtime, j.Args = RuntimeNative, slices.Concat(words, l.args(f["args"]))
	if len(words) > 0 {
		l.shipCommand(f["command"], j.Args)
	}
	if cores := l.optionalNumber(f["cores"], 1, 1, MaxCores); cores > 1 {
		j.Cores = uint32(cores)
	}
}

func (l *loader) runsNative() bool {
	j := &l.spec.Job
	return j.IsNative() || j.Combine != nil && j.Combine.Native
}

func (l *loader) combine(f yamlfile.Field) {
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
	c := &Combine{Native: command.Present()}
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

func (l *loader) refusePlaceholders(f yamlfile.Field, text string) {
	for _, name := range l.placeholderNames() {
		if strings.Contains(text, "${"+name+"}") {
			l.Wrong(f, fmt.Sprintf("has ${%s}, but combine runs once and has no unit", name), "the units' results are at /in")
		}
	}
}

// commandWords reads the key command: a list of words, or a line that is split into words.
func (l *loader) commandWords(fields map[string]yamlfile.Field) (words []string) {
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
	case strings.Contains(words[0], " ") && len(placeholders(words[0])) == 0 && !path.IsAbs(words[0]) && l.dir.check(words[0]) != nil:
		l.Wrong(f, fmt.Sprintf("names the program %q, which does not exist", yamlfile.Clip(words[0])), "separate the words of a list by commas")
	default:
		return words
	}
	return nil
}

// texts returns the texts of an optional list.
func (l *loader) texts(f yamlfile.Field) (texts []string) {
	for _, item := range l.oneOrMany(f) {
		text, _ := l.Text(item)
		texts = append(texts, text)
	}
	return texts
}

// shipCommand adds the executable or script that a command starts to the inputs. It rewrites the bare name of a shipped
// executable to ./name, so that agents do not search their PATH for it.
func (l *loader) shipCommand(f yamlfile.Field, words []string) {
	if name := words[0]; !strings.Contains(name, "/") && (calls.HasScriptExtension(name) || l.dir.check(name) == nil) {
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

func (l *loader) ship(f yamlfile.Field, word string, executable bool) {
	name, err := cleanPath(word)
	if err == nil && l.isPathTemplate(name) {
		l.unitInput(pathTemplate{template: template{f, name}, oneFile: true, executable: executable})
		return
	}
	if err == nil {
		err = l.checkFile(name)
	}
	if err == nil && (executable || path.Ext(name) == ".sh") {
		err = l.checkRunnable(name, executable)
	}
	if err != nil {
		l.fault(f, word, err)
		return
	}
	l.shared[name] = f.Name
	l.recordEntry(name, name)
}

// checkRunnable refuses an executable or shell script that would fail on every agent.
func (l *loader) checkRunnable(name string, executable bool) error {
	head, err := l.dir.head(name, 4096)
	if err != nil {
		return err
	}
	if executable {
		l.spec.executable[name] = true
	}
	firstLine, _, _ := bytes.Cut(head, []byte("\n"))
	switch {
	case bytes.HasPrefix(head, []byte("\x7fELF")):
		return nil
	case bytes.HasPrefix(head, []byte("MZ")) && hasExeSuffix(name):
		return nil
	case bytes.HasPrefix(head, []byte("MZ")):
		return fault("is a Windows executable without the extension .exe", "rename it")
	case slices.Contains([]string{".bat", ".cmd"}, strings.ToLower(path.Ext(name))):
		return fault("is a batch file", "name its program in command instead, because Windows' sandbox probably refuses batch files; "+
			"to try it anyway, write command: cmd.exe /c "+name+", and add the file to inputs")
	case bytes.HasPrefix(head, []byte("\x00asm")):
		return fault("is a WebAssembly module", "write program: instead of command:")
	case bytes.HasSuffix(firstLine, []byte("\r")):
		return fault("has Windows line endings, which Linux cannot run", "save it with LF line endings")
	case executable && !bytes.HasPrefix(head, []byte("#!")):
		return fault("is neither a Linux or Windows executable nor a script that starts with #!", "build it for one of these, or name its interpreter first: python fit.py")
	}
	return nil
}

// shellScript returns the script in a command line such as sh -c SCRIPT, or "".
func shellScript(words []string) string {
	if i := calls.ShellCodeIndex(words); i >= 0 {
		return words[i]
	}
	return ""
}
