package calls

import (
	"cmp"
	"slices"
	"strings"

	"idlegrid/jobs/lazy"
	"idlegrid/jobs/textfile"
)

// runFile reads a command whose program is a file of the job's folder.
func (r *reader) runFile(script string, words []string) {
	text := r.open(script).text
	switch line := shebang(text); {
	case len(line) > 0:
		if LanguageOfFile("", text) == "" { // such as awk -f
			r.add(Call{Program: line[0], Language: Other, Script: script, IsExecuted: true})
		}
		r.start(slices.Concat(line, words), true)
	case strings.Contains(text, "\x00"):
		r.add(Call{Program: words[0], Script: script, IsExecuted: true})
		r.checkArguments(words[1:])
	default:
		r.start(slices.Concat([]string{"/bin/sh"}, words), true)
	}
}

// scriptRunners are the Python modules that run the script among their arguments.
const scriptRunners = "cProfile profile pdb trace coverage memory_profiler mpi4py pyinstrument scalene"

func (r *reader) runInterpreter(p interpreter, words []string, isShebang bool) {
	found := p.parse(words, r.resolve)
	args := words[found.rest:]
	if found.source == fromStdin {
		if found, r.stdin = r.stdin, (invocation{}); found.source == fromCode && p.language == Shell {
			args = slices.Concat(words[:1], args) // As after -c, the first is $0.
		}
	}
	call := Call{Program: display(words[0]), Language: p.language, IsExecuted: isShebang}
	r.interpreter = programName(words[0])
	if p.language == Python || p.language == R {
		call.Dir, call.PythonPath = r.locate("."), strings.Join(r.localFolders("PYTHONPATH"), ":")
	}
	if options := words[:found.rest]; p.language == R {
		call.SkipsProfile, call.SkipsEnviron = hasAny(options, "--vanilla --no-init-file"), hasAny(options, "--vanilla --no-environ")
	}
	switch {
	case found.source == fromScript:
		call.Script = r.findScript(found.text)
	case found.source == fromModule:
		call.Module = r.resolve(found.text)
	case found.source == fromCode && p.language != Shell:
		call.Code = r.inlineCode(p, found.text, args)
	}
	if isUnknown(words[0]) || isUnknown(call.Module) || call.Module != "" && call.Dir == Unknown {
		r.doubt()
	}
	call.Dir = strings.TrimSuffix(call.Dir, Unknown)
	r.add(call)
	switch script := slices.IndexFunc(args, func(arg string) bool { return isListed(call.Module, scriptRunners) && HasScriptExtension(r.peek(arg)) }); {
	case script >= 0:
		r.runProgram(slices.Concat(words[:1], args[script:]))
	case isListed(call.Module, notebookRunners):
		r.runNotebooks(call.Program, call.Module, args)
	case p.language == Shell && found.source == fromCode:
		r.runShellCode(found.text, args)
	case p.language == Shell && call.Script != "":
		r.runShellScript(call.Script, r.resolve(found.text), args)
	default:
		r.checkArguments(args)
	}
}

// computedImport matches code whose modules depend on a placeholder or on Unknown.
var computedImport = lazy.Regexp(`(^\s*|(^|[;:\n])\s*(lazy )?(import|from) [\w., ]*|\bsource\([^)]*)[` + Unknown + `\x{100000}-\x{10FFFF}]`)

// inlineCode returns the code of an option such as -c, with Unknown for the values that do not matter. R's -e may be repeated.
func (r *reader) inlineCode(p interpreter, first string, args []string) string {
	lines := []string{first}
	for i := 1; i < len(args) && p.language == R; i++ {
		if args[i-1] == "-e" {
			lines = append(lines, args[i])
		}
	}
	code := strings.Join(lines, "\n")
	if !isKnown(code) && computedImport().MatchString(code) {
		if code = r.resolve(code); computedImport().MatchString(code) {
			r.doubt()
		}
	}
	return strings.ReplaceAll(ReplacePlaceholders(code, func(int) string { return Unknown }), jobFolder, ".")
}

// exported returns the variables and functions that a new shell inherits.
func (r *reader) exported() []binding {
	return slices.DeleteFunc(r.boundSince(nil), func(b binding) bool { return !b.isExported })
}

// startShell replaces the current shell by a new one. Its caller, start, restores the old one.
func (r *reader) startShell(inherited []binding, args []string) {
	r.bindings, r.exportsAll, r.pushed, r.args = nil, false, nil, args
	for _, b := range inherited {
		r.bind(b)
	}
}

func (r *reader) runShellCode(code string, args []string) {
	if len(args) == 0 {
		args = []string{"sh"}
	}
	r.startShell(r.exported(), args)
	r.readNestedCode(code)
}

// readNestedCode reads the argument of sh -c or eval. A placeholder at its start is code, and any other is taken for a plain word.
func (r *reader) readNestedCode(code string) {
	if code = strings.TrimLeft(code, " \t\n"); startsWithPlaceholder(code) {
		code = r.resolve(code)
	}
	if code == Unknown {
		r.doubt()
		return
	}
	if r.text != nil {
		r.text.nestedCode++
		defer func() { r.text.nestedCode-- }()
	}
	r.readCode(code)
}

// runShellScript reads a script that gets a shell of its own. name is its $0.
func (r *reader) runShellScript(script, name string, args []string) {
	inherited, dir := r.exported(), r.absolute(".", r.folder, r.resolve)
	key, values := []string{name, dir, string(rune(r.stdin.source))}, []string{r.stdin.text}
	for _, b := range inherited {
		key, values = append(key, b.name), append(values, b.value)
	}
	m, id := &memo{}, strings.Join(key, "\x00")
	if !slices.ContainsFunc(inherited, func(b binding) bool { return b.function != nil }) { // A memo cannot compare functions.
		m = cmp.Or(r.scripts[id], m)
		r.scripts[id] = m
	}
	r.once(m, append(values, args...), func(placeholders []string) {
		for i := range inherited {
			inherited[i].value = placeholders[1+i]
		}
		r.file, r.stdin.text = name, placeholders[0]
		r.startShell(inherited, slices.Concat([]string{name}, placeholders[len(values):]))
		r.readFile(script)
	})
}

func (r *reader) readFile(script string) {
	f := r.open(script)
	if f.statements == nil {
		f.statements = r.parse(textfile.Decode(f.text))
	}
	r.unlessRunning(script, func() { r.walkAll(f.statements) })
}
