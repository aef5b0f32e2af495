// Package calls turns a command into the list of calls that it makes, without running it. It sees through wrappers such as timeout,
// through sh -c, pipelines and functions, and into the shell scripts of the job's folder.
//
// Every branch of a script counts as taken. Variables, arguments and the current folder are tracked as long as they have one possible
// value, and are Unknown after that. If an Unknown text decides which code runs, List.Doubt names the command.
//
// A script may have 1 MiB, and calls may nest 64 deep. Reading one unit may take a million steps, which are roughly words. Beyond
// these limits the list is incomplete, and has a doubt.
package calls

import (
	"maps"
	"slices"

	"mvdan.cc/sh/v3/syntax"
)

const (
	// MaxScript is the number of bytes that are read of a shell script.
	MaxScript = 1 << 20

	maxNesting   = 64   // of wrappers, functions, shells and scripts
	maxTreeDepth = 2000 // of the syntax trees of all nested scripts together
	maxUnitSteps = 1_000_000
	maxJobSteps  = 100_000_000
	maxUnits     = 4_000_000 // whose values are compared
)

// List describes a command. Its paths have slashes, and are relative to the job's folder.
type List struct {
	// Calls has each distinct call once, in order of appearance. Calls of known functions are replaced by the calls that those make.
	Calls []Call
	// Functions has the names of the functions of Job.Env that are called.
	Functions []string
	// Environments has each distinct choice of an installed environment. The commands of its tool are not among Calls.
	Environments []Environment
	// StandIns has the packages of package standin that those commands need.
	StandIns []string
	// Refusal describes the first such command that no stand-in can honour. It is zero if there is none.
	Refusal Refusal
	// LoadsModules is set if the command calls a cluster's module without testing for it.
	LoadsModules bool
	// Doubt describes the first command whose calls are unknown, such as `"$TOOL a" in run.sh`. It is empty if the list is complete.
	Doubt string

	// The other fields describe the text as it is written. Follow leaves them empty.

	Commands []Command
	// Words are outside any command, but may name files. Examples are redirections, the items of loops and the values of variables.
	Words []Argument
	// Variables are read before the script sets them.
	Variables []string
}

// Refusal is the reason why a command cannot work on the PCs, with the remedy.
type Refusal struct{ Reason, Hint string }

// Call is one start of a program. At most one of Script, Module and Code is set.
type Call struct {
	Program  string   // as the command or the script's #! line names it
	Language Language // empty unless the program is an interpreter, or runs a notebook
	Script   string   // the file of the job's folder that runs; with no Language, it is a compiled program
	Module   string   // of python -m
	Code     string   // of python -c, Rscript -e or a here-document; it may have Unknown parts
	// ProgramFile is the value of awk's -f. Unlike a Script, it is not read.
	ProgramFile string
	// Dir is the working directory of Python or R. It is empty if it is unknown, or outside the job's folder.
	Dir string
	// PythonPath has the folders of $PYTHONPATH that are in the job's folder, separated by colons.
	PythonPath string
	// IsExecuted is set if Script is started by its own name, and so needs the executable bit.
	IsExecuted bool
	// SkipsProfile and SkipsEnviron are set if R's options keep it from reading the user's .Rprofile or .Renviron.
	SkipsProfile, SkipsEnviron bool
}

// Command has the words of one program, without those of the command that it wraps.
type Command struct {
	Arguments []Argument // the first is the program
	// SearchesCurrentFolder is set for a command such as grep -r WORD or find . -name PATTERN.
	SearchesCurrentFolder bool

	bindings *binding
}

// Sets reports whether the script has set a variable for this command.
func (c Command) Sets(variable string) bool { return c.bindings.find(variable) != nil }

// Argument is one word. $PWD is written as ".", $HOME as "~", and any other part that the shell computes as Unknown.
type Argument struct {
	Word  string // without quotes
	Value string // the word without its option, if it is like --config=a.ini or -fa.ini
	Role  Role
	// Variable is the name of the variable that gets this word as its value, if any.
	Variable string
	IsGlob   bool // Value has a wildcard outside quotes
	// IsPassedOn is set for text that has the role of a path only because it reaches another program's input.
	IsPassedOn bool
	// IsNested is set within the code of sh -c or eval.
	IsNested bool
	// FollowsCd is set if the script has changed its working directory.
	FollowsCd bool
}

// Read lists the calls and words of one shell script, up to its first syntax error. It opens no file, and includes functions that are
// never called. The script may use that many placeholders, which stay in the words.
func Read(script string, placeholders int) List {
	r := newReader(Job{IsFile: func(string) bool { return false }})
	r.text = &description{placeholders: placeholders, isCalled: map[*syntax.FuncDecl]bool{}}
	r.slots = slices.Repeat([]slot{{value: Unknown}}, placeholders)
	r.args = []string{Unknown, Unknown}
	r.readCode(script)
	r.finishDescription()
	return r.list
}

// Job is a command that many units run.
type Job struct {
	// Words and the values of Env may have placeholders.
	Words []string
	Env   map[string]string
	Units uint64
	// Values returns a unit's value for each Placeholder.
	Values func(unit uint64) []string

	// Start is the subfolder in which the command starts, or "". OwnPaths has the absolute paths of the job's folder.
	Start    string
	OwnPaths []string

	IsFile func(name string) bool
	// Read returns the start of a file: more than MaxScript bytes, if it has them.
	Read func(name string) ([]byte, error)
}

// Follow lists the calls of all units, including those of the shell scripts that they run or source. It reads the command again only
// for a value that may change the calls.
func Follow(j Job) List {
	r := newReader(j)
	for _, name := range slices.Sorted(maps.Keys(j.Env)) {
		r.bind(binding{name: name, value: j.Env[name], isExported: true})
	}
	initial, units := r.shell, &memo{}
	for unit := range j.Units {
		if r.jobSteps += r.steps; unit == maxUnits || r.jobSteps > maxJobSteps {
			r.doubtAbout("the last units, which are too many to read,")
			break
		}
		r.shell, r.slots, r.steps = initial, r.slots[:0], 0
		clear(r.written)
		r.once(units, j.Values(unit), func([]string) { r.runProgram(j.Words) })
		if len(units.decisive) == 0 {
			break
		}
	}
	r.checkSourceStandIn()
	return r.list
}

// FunctionPrefix starts every FunctionVariable.
const FunctionPrefix = "BASH_FUNC_"

// FunctionVariable returns the name of the variable in which bash exports a function.
func FunctionVariable(function string) string { return FunctionPrefix + function + "%%" }
