package software

import (
	"os/exec"
	"runtime"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/condaenv"
	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/pythonenv"
	"idlegrid/jobs/tools"
)

// origin is the rule that applies to a program.
type origin int

const (
	fromPC origin = iota
	fromPython
	fromConda
	fromTable
)

// program is a name that a job looks up in PATH.
type program struct {
	name   string
	path   string // on this computer; empty if the user lacks it
	origin origin
	// packages are the conda packages for the program, with its own first. They are unknown for an entry point of pip.
	packages []string

	python *pythonenv.Environment // of an interpreter or a possible entry point
	conda  *condaenv.Environment  // for fromConda
	count  tools.Count            // for fromTable
	// mayBeOptional is set if the user lacks the program, and a shell may test for it. Sending it could change which branch runs.
	mayBeOptional bool
	// hasOwnLibrary is set for an R whose scripts load packages that the user has installed, which the R of a PC lacks.
	hasOwnLibrary bool
}

func (p program) isInEnvironment() bool { return p.origin == fromPython || p.origin == fromConda }

func (p program) isOnNoPC() bool { return p.origin == fromTable && p.count.Have+p.count.Unknown == 0 }

func (p program) goesWithJob() bool {
	return p.isInEnvironment() || p.hasOwnLibrary || p.isOnNoPC() && !p.mayBeOptional
}

func (p program) mayBeMissing() bool {
	return p.origin == fromTable && (p.count.Have == 0 || p.count.Lack > 0)
}

func (p program) environmentDir() string {
	if p.origin == fromConda {
		return p.conda.Dir
	}
	return p.python.Dir
}

func (p program) isR() bool { return calls.LanguageOfProgram(p.name) == calls.R }

func filter(all []program, keep func(program) bool) []program {
	return slices.DeleteFunc(slices.Clone(all), func(p program) bool { return !keep(p) })
}

func namesOf(programs []program) string {
	var names []string
	for _, p := range programs {
		names = append(names, p.name)
	}
	return strings.Join(names, ", ")
}

func isPython(name string) bool {
	return calls.Call{Program: name, Language: calls.LanguageOfProgram(name)}.RunsActivePython()
}

// PythonOf returns the one of a job's programs that decides its Python environment, or "".
func PythonOf(programs []string) (python string) {
	// Every environment has both names, but only python3 can do without one. A name with a version may be another installation.
	preference := []string{"python3", "python"}
	for _, name := range programs {
		if isPython(name) && slices.Index(preference, name) >= slices.Index(preference, python) {
			python = name
		}
	}
	return python
}

var (
	builtins = strings.Fields("echo printf test [ true false pwd kill deactivate") // A venv defines the last one.
	// installers have no use on the PCs, which have no network.
	installers = strings.Fields("conda mamba micromamba activate pip pip3 uv")
	// systemUtilities are packages whose programs Linux PCs have. Most environments contain some, although their users have not asked.
	systemUtilities = strings.Fields("bash bzip2 coreutils curl findutils gawk gettext gettext-tools grep gzip libiconv make ncurses openssl " +
		"perl sed tar unzip xz xz-gpl-tools xz-tools zip zstd")
)

// locate reports whether a unit looks a name up in PATH. path is empty if the user lacks the program.
func locate(name string) (path string, isLookedUp bool) {
	if name == "" || strings.ContainsAny(name, `/\`) || slices.Contains(builtins, name) {
		return "", false
	}
	path, err := exec.LookPath(name)
	if err != nil {
		return "", true
	}
	return path, true
}

// isPersonal reports whether a program is in a folder that the PCs lack.
func isPersonal(path string) bool {
	return runtime.GOOS == "linux" && path != "" && !strings.HasPrefix(path, "/usr/") && !strings.HasPrefix(path, "/bin/")
}

// Concerns reports whether Choose may have to add or say anything for a program. It saves loading a job that has no such program.
func Concerns(name string) bool {
	path, isLookedUp := locate(name)
	_, isTool := tools.Lookup(name)
	isInEnvironment := path != "" && (condaenv.DirOf(path) != "" || pythonenv.Providing(path) != nil)
	return isLookedUp && (isTool || isInEnvironment || isPersonal(path) || isPython(name) && pythonenv.Active(name) != nil)
}
