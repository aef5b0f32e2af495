package parallel

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/pythonenv"
	"idlegrid/coordinator/internal/submitter/sent"
	"idlegrid/coordinator/internal/submitter/software"
	"idlegrid/jobs/calls"
	"idlegrid/jobs/environment"
)

// findSoftware sets Programs and ProjectFile, for a job whose flags list no packages.
func (j *Job) findSoftware(list calls.List, words []word) {
	// A tool such as pytest or papermill runs Python without a call that shows it.
	suggestsPython := func(w word) bool {
		return calls.LanguageOfFile(w.Value, "") == calls.Python || w.Value == "papermill" ||
			calls.LanguageOfProgram(w.Value) == calls.Python && !strings.Contains(w.Value, "/")
	}
	if slices.ContainsFunc(list.Calls, calls.Call.RunsActivePython) || slices.ContainsFunc(words, suggestsPython) {
		j.ProjectFile = findEnvironmentFile()
	}
	isSeen := map[string]bool{}
	for _, call := range list.Calls {
		if !isSeen[call.Program] && (j.ProjectFile == "" || !call.RunsActivePython()) {
			j.Programs, isSeen[call.Program] = append(j.Programs, call.Program), true
		}
	}
	if j.ProjectFile != "" {
		j.note("the packages come from " + j.ProjectFile)
		return
	}
	for _, name := range j.Programs {
		if calls.LanguageOfProgram(name) == calls.Python && strings.Contains(name, "/") && pythonenv.DirOf(name) != "" {
			j.warn(name + " works only on this computer: activate its environment, and write python instead")
		}
	}
	j.calls = list
	j.warnOfUnknownPackages()
}

// warnOfUnknownPackages warns if the calls do not show which packages of the user the units need.
func (j *Job) warnOfUnknownPackages() {
	if j.calls.Doubt != "" && j.hasOwnPackages() {
		j.warn(fmt.Sprintf("cannot tell which packages %s needs: list them with -p or --environment", j.calls.Doubt))
	}
	for _, name := range j.calls.Activated {
		if active := pythonenv.Active(software.PythonOf(j.Programs)); active != nil && !active.Is(name) {
			j.warn(fmt.Sprintf("the job activates %s, but gridctl takes its packages from %s: activate %[1]s before you run gridctl", name, active.Dir))
		}
	}
}

// CheckUncalledPython returns a warning if --input sends a Python script, but no known call brings the user's packages, or "". A
// program such as make may run that script with the PC's own Python.
func (j *Job) CheckUncalledPython(files []sent.File) string {
	isPython := func(c calls.Call) bool { return c.Language == calls.Python || software.RunsAnyModule(c.Program) }
	if len(j.calls.Calls) == 0 || j.calls.Doubt != "" || slices.ContainsFunc(j.calls.Calls, isPython) || !j.hasOwnPackages() {
		return ""
	}
	for _, f := range files {
		if calls.LanguageOfFile(f.Path, "") == calls.Python && !isInside(f.Path, j.arguments) && !strings.Contains(f.Path, ".whl/") {
			return fmt.Sprintf("cannot tell whether the command runs %s: if it does, list its packages with -p or --environment", f.Path)
		}
	}
	return ""
}

// hasOwnPackages reports whether the user has an active environment, or the project lists packages.
func (j *Job) hasOwnPackages() bool {
	return pythonenv.Active(cmp.Or(software.PythonOf(j.Programs), "python3")) != nil || findEnvironmentFile() != ""
}

// findEnvironmentFile returns the project's first file that lists packages, or "".
func findEnvironmentFile() string {
	for _, name := range []string{"environment.yml", "environment.yaml", "requirements.txt", "pyproject.toml"} {
		// If the file is too large or cannot be read, loading the job reports why.
		if info, err := os.Stat(name); err != nil {
			continue
		} else if !info.Mode().IsRegular() || info.Size() > environment.MaxFileSize {
			return name
		}
		if text, err := os.ReadFile(name); err != nil || !environment.ListsNothing(name, text) {
			return name
		}
	}
	return ""
}
