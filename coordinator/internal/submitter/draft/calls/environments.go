package calls

import (
	"cmp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"idlegrid/coordinator/internal/submitter/standin"
	"idlegrid/jobs/lazy"
)

const condaPrograms = "conda mamba micromamba"

// Environment is a command that chooses an installed environment, such as uv run or conda activate.
type Environment struct {
	Tool  string // uv, pixi, conda, mamba or micromamba; empty for a venv's activation script
	IsRun bool   // Tool runs one command, and activates nothing
	Name  string // the folder of a venv, or the name or folder that Tool is given
	// Options are the others of uv run or pixi run, as OPTION or OPTION=VALUE, separated by newlines.
	Options string
	// Subject is the program or task of pixi run, or the script of uv run if that declares its own dependencies.
	Subject string
	// IsGuarded is set if the script tests something first, usually that the environment exists.
	IsGuarded bool
	Dir       string // the command's working directory; empty if it is unknown, or outside the job's folder
}

func (e Environment) String() string {
	if e.IsRun {
		return e.Tool + " run"
	}
	return "the activation of " + e.Name
}

// useEnvironment records an environment. It keeps Dir if that is set.
func (r *reader) useEnvironment(e Environment) {
	if e.Name = r.resolve(e.Name); strings.HasPrefix(e.Name, jobFolder) {
		e.Dir = "."
	}
	e.Name, e.Dir = display(e.Name), cmp.Or(e.Dir, strings.TrimSuffix(r.locate("."), Unknown))
	if e.IsGuarded = r.isGuarded(); !r.isUsed[e] {
		r.list.Environments, r.isUsed[e] = append(r.list.Environments, e), true
	}
}

// isGuarded reports whether the current command is part of an if, follows a test, or may fail as in "|| true".
func (r *reader) isGuarded() bool {
	return slices.ContainsFunc(r.ancestors, func(node syntax.Node) bool {
		_, isIf := node.(*syntax.IfClause)
		list, isList := node.(*syntax.BinaryCmd)
		return isIf || isList && (isListed(firstWord(list), "[ test command type hash which") ||
			list.Op == syntax.OrStmt && isListed(firstWord(list.Y.Cmd), "true : echo"))
	})
}

// firstWord returns the program with which a command or a list starts, or "".
func firstWord(command syntax.Command) string {
	switch command := command.(type) {
	case *syntax.BinaryCmd:
		return firstWord(command.X.Cmd)
	case *syntax.TestClause:
		return "test"
	case *syntax.CallExpr:
		if len(command.Args) > 0 {
			return command.Args[0].Lit()
		}
	}
	return ""
}

func (r *reader) needStandIn(name string) {
	if !slices.Contains(r.list.StandIns, name) {
		r.list.StandIns = append(r.list.StandIns, name)
	}
}

func (r *reader) refuse(reason, hint string) {
	if r.file != "" {
		reason = r.file + ": " + reason
	}
	r.list.Refusal = cmp.Or(r.list.Refusal, Refusal{display(reason), hint})
}

var inlineDependencies = lazy.Regexp(`(?m)^# /// script\r?$`)

// runEnvironmentTool reads a command of uv, pixi or conda, and reports whether a stand-in can run it.
func (r *reader) runEnvironmentTool(words []string, isShebang bool) bool {
	tool := programName(strings.TrimPrefix(words[0], "~"))
	if wrappers[tool].subcommand == "" {
		return false
	}
	program := words[0]
	words = r.withResolvedOptions(append([]string{tool}, words[1:]...))
	switch w, rest := unwrap(words), strings.Join(words[1:], " "); {
	case w.start < len(words):
		words[w.start] = r.resolve(words[w.start])
		r.useRunner(Environment{Tool: tool, IsRun: true}, w.options, words[w.start])
		r.start(WithoutRunner(words), isShebang)
	case isListed(tool, condaPrograms) && (rest == "activate" || strings.HasPrefix(rest, "activate ")):
		r.useEnvironment(Environment{Tool: tool, Name: cmp.Or(strings.Join(withoutOptions(words[2:]), " "), "base")})
	case len(w.options) > 0 && slices.Contains(words, "run"): // The value of an unknown option hides the subcommand.
		r.useRunner(Environment{Tool: tool, IsRun: true}, w.options, "")
	case !onlyPrepares().MatchString(tool + " " + rest):
		return false
	}
	if r.needStandIn(standin.Tools); strings.Contains(program, "/") {
		r.refuse(program+" exists only on this computer", "write "+tool+" instead")
	}
	return true
}

// onlyPrepares matches the commands that have nothing left to do in a job's packages.
var onlyPrepares = lazy.Regexp(`^(uv sync|pixi install|(conda|mamba|micromamba) (deactivate|init|info --base|shell\.\w+ hook|shell hook))( |$)`)

func (r *reader) useRunner(e Environment, options []string, subject string) {
	for _, option := range options {
		switch name, value, _ := strings.Cut(option, "="); {
		case !isListed(name, wrappers[e.Tool].values+" "+wrappers[e.Tool].flags):
			r.refuse("the PCs cannot honour "+e.String()+" "+name, "remove that option, and install any further packages in the project's environment")
		case e.Tool != "uv" && isListed(name, "-e -n -p --environment --name --prefix"):
			e.Name = value
		default:
			e.Options += display(r.resolve(option)) + "\n"
		}
	}
	if e.Tool == "pixi" && strings.Contains(subject, " ") {
		r.refuse("the PCs cannot honour pixi run with a quoted command", "remove the quotes, or write pixi run bash -c COMMAND")
	} else if e.Tool == "pixi" {
		e.Subject = display(subject)
	} else if script := r.locate(subject); e.Tool == "uv" && r.isFile(script) && inlineDependencies().MatchString(r.open(script).text) {
		e.Subject, e.Dir = script, "."
	}
	r.useEnvironment(e)
}

// WithoutRunner returns the command that uv run, pixi run or conda run starts. It returns any other command as it is.
func WithoutRunner(words []string) []string {
	if len(words) == 0 || wrappers[programName(words[0])].subcommand == "" {
		return words
	}
	w := unwrap(words)
	switch command, isUV := words[w.start:], programName(words[0]) == "uv"; {
	case len(command) == 0:
		return words
	case isUV && hasAny(w.options, "-m --module"):
		return slices.Concat([]string{"python", "-m"}, command)
	case isUV && (hasAny(w.options, "-s --script") || strings.HasSuffix(command[0], ".py") || command[0] == "-"):
		return slices.Concat([]string{"python"}, command)
	default:
		return command
	}
}

// activationScript matches the files that standin/source.sh skips if they are missing.
var activationScript = lazy.Regexp(`^activate$|/bin/activate$|/etc/profile\.d/(conda|mamba)\.sh$`)

// sourceActivation reads the source command of a venv's activate or of conda's setup, and reports whether it is one.
func (r *reader) sourceActivation(builtin, name string, args []string) bool {
	environment, isVenv := strings.CutSuffix(name, "/bin/activate")
	switch {
	case !activationScript().MatchString(name), name == "activate" && len(args) == 0:
		return false
	case (isVenv || name == "activate") && len(args) > 0: // the older form of conda activate
		r.useEnvironment(Environment{Tool: "conda", Name: args[0]})
	case isVenv:
		r.useEnvironment(Environment{Name: environment})
	}
	script := r.locate(name)
	if name == "activate" { // The shell finds it on PATH.
		script = ""
	}
	if script == "" && r.interpreter != "bash" && !r.isGuarded() {
		r.refuse("the PCs lack "+name+", and only bash can skip it", "run the script with bash, or remove that line")
	} else if (script == "" || script == Unknown) && (r.interpreter == "bash" || !r.isGuarded()) {
		r.needStandIn(standin.Source)
	}
	if !r.isFile(script) {
		script = ""
	}
	if isVenv {
		r.add(Call{Program: builtin, Language: Other, Script: script}) // It only sets variables, but the script would fail without it.
	}
	return true
}

// callerInfo matches the variables in which a sourced file would find standin/source.sh in place of its caller.
var callerInfo = lazy.Regexp(`BASH_SOURCE\[[1-9]|#BASH_SOURCE\[`)

// checkSourceStandIn refuses the scripts that would notice the stand-in for source.
func (r *reader) checkSourceStandIn() {
	for _, c := range r.list.Calls {
		if c.Language == Shell && c.Script != "" && slices.Contains(r.list.StandIns, standin.Source) && callerInfo().MatchString(r.open(c.Script).text) {
			r.refuse(c.Script+" reads its caller from BASH_SOURCE, which changes where the PCs skip an activation script",
				"use $0 there, or remove the activation and activate the environment before you run gridctl")
		}
	}
}
