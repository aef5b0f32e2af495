package calls

import (
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// runCommand reads a command that a shell runs: a function, a builtin or a program.
func (r *reader) runCommand(words []string) {
	r.nesting++
	defer func() { r.nesting-- }()
	if words = r.withResolvedProgram(words); len(words) == 0 {
		return
	}
	if function := r.function(words[0]); function != nil {
		r.callFunction(function, words[1:])
		return
	}
	if len(words) > 1 && isListed(words[0], "builtin command") && r.runBuiltin(words[1], words[2:]) {
		return
	}
	if !r.runBuiltin(words[0], words[1:]) {
		r.runProgram(words)
	}
}

// withResolvedProgram returns a command whose first word has no placeholder. A name with spaces, as after env -S, is split unless it
// is a file.
func (r *reader) withResolvedProgram(words []string) []string {
	for len(words) > 0 && r.spend(1+len(words)/16) {
		switch name := r.resolve(words[0]); {
		case name == "" || strings.ContainsAny(name, " \t\n") && !r.isFile(r.locate(name)):
			if strings.ContainsAny(name, `'"|;&$`) {
				r.doubt()
			}
			words = append(strings.Fields(name), words[1:]...)
		case name != words[0]:
			return append([]string{name}, words[1:]...)
		default:
			return words
		}
	}
	return nil
}

// function returns a function that the script has defined or that the job exports, or nil.
func (r *reader) function(name string) *binding {
	if b := r.lookup(name + "()"); b != nil {
		return b
	}
	if body, isExported := r.job.Env[FunctionVariable(name)]; isExported {
		if !slices.Contains(r.list.Functions, name) {
			r.list.Functions = append(r.list.Functions, name)
		}
		for _, statement := range r.parse("f" + body) {
			if declaration, ok := statement.Cmd.(*syntax.FuncDecl); ok {
				return &binding{name: name + "()", function: declaration}
			}
		}
	}
	return nil
}

func (r *reader) callFunction(b *binding, args []string) {
	if b.function == nil {
		r.doubt()
		return
	}
	if r.text != nil {
		r.text.isCalled[b.function] = true
	}
	outer := r.shell
	r.file, r.ancestors = b.value, append(r.ancestors, b.function)
	r.setArgs(args)
	r.unlessRunning(b.name, func() { r.walk(b.function.Body) })
	r.file, r.args, r.ancestors = outer.file, outer.args, r.ancestors[:len(r.ancestors)-1]
	r.restoreLocals(outer.bindings)
}

// unlessRunning ends a recursion: it skips a function or script that is already being read twice in this folder with these arguments.
// The second reading sees the variables that the first has changed.
func (r *reader) unlessRunning(name string, read func()) {
	call := r.peek(strings.Join(append([]string{name, r.file, r.peekFolder(r.folder)}, r.args[1:]...), "\x00"))
	if r.spendOn(call) && !slices.Contains(r.running[slices.Index(r.running, call)+1:], call) {
		r.running = append(r.running, call)
		read()
		r.running = r.running[:len(r.running)-1]
	}
}

// runProgram reads a command that starts a process.
func (r *reader) runProgram(words []string) { r.start(words, false) }

// start is runProgram. isShebang is set if the words are a script's #! line, its name and its arguments.
func (r *reader) start(words []string, isShebang bool) {
	outer := r.shell
	r.nesting++
	defer func() { r.shell, r.nesting = outer, r.nesting-1 }()
	if words = r.withResolvedProgram(words); len(words) == 0 {
		return
	}
	program := words[0]
	if p := interpreterOf(program); p.language != "" {
		r.runInterpreter(p, words, isShebang)
		return
	}
	if file := r.searchPath(program); strings.Contains(file, "/") || isUnknown(file) {
		if script := r.findScript(file); script != "" {
			r.runFile(script, slices.Concat([]string{file}, words[1:]))
			return
		}
	}
	if r.runEnvironmentTool(words, isShebang) {
		return
	}
	r.list.LoadsModules = r.list.LoadsModules || program == "module" && !r.isGuarded()
	r.add(Call{Program: program, ProgramFile: r.awkProgram(words)})
	_, isWrapper := wrappers[programName(program)]
	if isWrapper {
		words = r.withResolvedOptions(words)
	}
	switch w := unwrap(words); {
	case w.start < len(words):
		r.runWrapped(w, words, isShebang)
	case isListed(programName(program), notebookRunners):
		r.runNotebooks(program, programName(program), words[1:])
	case isListed(program, "cp mv tee"):
		r.recordOutput(words[len(words)-1])
	case !isWrapper && takesCommands(program):
		r.checkArguments(words[1:])
	}
}

// awkProgram returns the first file from which a call of awk reads its program, or "".
func (r *reader) awkProgram(words []string) string {
	const fileOptions = "-f -E --file --exec"
	for i := 1; i < len(words) && strings.HasSuffix(programName(words[0]), "awk"); i++ {
		if !strings.HasPrefix(words[i], "-") {
			continue
		}
		if option, value, _ := readOption(words, i, fileOptions+" -F -v"); isListed(option, fileOptions) {
			return display(value)
		}
	}
	return ""
}

// searchPath returns the path of a program in a local folder that the script has put on PATH, or else its name.
func (r *reader) searchPath(program string) string {
	for _, dir := range r.localFolders("PATH") {
		if environment := path.Dir(dir); r.job.IsFile(path.Join(environment, "pyvenv.cfg")) || r.job.IsFile(path.Join(environment, "conda-meta/history")) {
			r.useEnvironment(Environment{Name: environment, Dir: "."}) // Its programs work only on this computer.
		} else if !strings.Contains(program, "/") && r.job.IsFile(path.Join(dir, program)) {
			return path.Join(jobFolder, dir, program)
		}
	}
	return program
}

// withResolvedOptions resolves the placeholders that are a wrapper's own options or assignments, as in a script that runs "$@".
func (r *reader) withResolvedOptions(words []string) []string {
	peeked, resolved := make([]string, len(words)), slices.Clone(words)
	for i, word := range words {
		peeked[i] = r.peek(word)
	}
	for i, text := range peeked[:unwrap(peeked).start] {
		if startsWithPlaceholder(words[i]) && (strings.HasPrefix(text, "-") || strings.Contains(text, "=")) {
			resolved[i] = r.resolve(words[i])
		}
	}
	return resolved
}

// takesCommands reports whether a program may be a wrapper that is not known as one.
func takesCommands(program string) bool {
	name := programName(program)
	_, isKnown := grammars[name]
	return !isKnown && !isListed(name, textFilters) && !isListed(name, "rm ln chmod type which hash :")
}

func (r *reader) runWrapped(w wrapping, words []string, isShebang bool) {
	program, command := programName(words[0]), slices.Clone(words[w.start:])
	if end := slices.IndexFunc(command, func(word string) bool { return word == ";" || word == "+" }); program == "find" && end >= 0 {
		r.runProgram(slices.Concat(words[:1], command[end+1:]))
		command = command[:end]
	}
	if replaced := r.resolve(w.replaced); replaced != "" {
		for i, word := range command {
			if strings.Contains(r.peek(word), replaced) {
				command[i] = strings.ReplaceAll(r.resolve(word), replaced, Unknown)
			}
		}
	} else if program == "xargs" {
		command = append(command, Unknown)
	}
	if w.folder != "" {
		r.changeFolder(w.folder)
	}
	for _, assignment := range w.assignments {
		name, value, _ := strings.Cut(assignment, "=")
		r.bind(binding{name: name, value: value, isExported: true})
	}
	r.start(command, isShebang)
}

// checkArguments looks for a command among the arguments of a program that is not known to run it. Only sh -c is taken for a call.
// Anything else may be a mention, which must not send files, so it is a doubt.
func (r *reader) checkArguments(args []string) {
	for i, arg := range args {
		words := args[i:min(i+maxOptions, len(args))]
		if arg = r.peek(arg); strings.Contains(arg, " ") { // It may be a whole command.
			words = strings.Fields(arg)
			arg, _, _ = strings.Cut(arg, " ")
		}
		if r.isExportedFunction(arg) || r.isExecutableScript(arg) || i > 0 && args[i-1] == "run" && HasScriptExtension(arg) {
			r.doubt()
		}
		p := interpreterOf(arg)
		if p.language == "" {
			continue
		}
		switch found := p.parse(words, r.peek); {
		case p.language == Shell && found.source == fromCode && words[0] == args[i]:
			r.runProgram(args[i:])
			return
		case found.source == fromCode, found.source == fromModule, found.source == fromScript && (HasScriptExtension(found.text) || isUnknown(found.text)):
			r.doubt()
		}
	}
}

func (r *reader) isExportedFunction(name string) bool {
	b := r.lookup(name + "()")
	return b != nil && b.isExported || r.job.Env[FunctionVariable(name)] != ""
}

// isExecutableScript reports whether a word is written like the call of a script, as ./fit.py is, and names one with a #! line.
func (r *reader) isExecutableScript(word string) bool {
	looksLikeCall := strings.HasPrefix(word, "./") && path.Ext(word) == "" || strings.Contains(word, "/") && HasScriptExtension(word)
	return looksLikeCall && r.isFile(r.locate(word)) && len(shebang(r.open(r.locate(word)).text)) > 0
}

func (r *reader) isFile(located string) bool {
	return located != "" && located != Unknown && r.job.IsFile(located)
}

func (r *reader) recordOutput(name string) {
	r.written[strings.TrimPrefix(r.absolute(name, r.folder, r.peek), jobFolder+"/")] = true
}

// findScript returns the file of the job's folder that a command runs, or "". A file that the unit has written is not the user's copy.
func (r *reader) findScript(name string) string {
	switch located := r.locate(name); {
	case located == Unknown || r.written[located]:
		r.doubt()
	case r.isFile(located):
		return located
	}
	return ""
}
