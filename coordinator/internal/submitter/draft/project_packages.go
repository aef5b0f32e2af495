package draft

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/pythonenv"
	"idlegrid/coordinator/internal/submitter/software"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/notice"
)

// findProjectPackages sets the project's file of packages, and the programs that it does not cover, for a line that lists no packages.
func (d *Draft) findProjectPackages(notify func(notice.Notice)) {
	c, list := &d.software, d.Spec.Followed
	if slices.ContainsFunc(list.Calls, calls.Call.RunsActivePython) || d.line.SuggestsPython {
		c.projectFile = findEnvironmentFile()
	}
	isSeen := map[string]bool{}
	for _, call := range list.Calls {
		if !isSeen[call.Program] && (c.projectFile == "" || !call.RunsActivePython()) {
			c.programs, isSeen[call.Program] = append(c.programs, call.Program), true
		}
	}
	for _, name := range c.programs {
		if calls.LanguageOfProgram(name) == calls.Python && strings.Contains(name, "/") && pythonenv.DirOf(name) != "" {
			notify(notice.OtherProgram.About(name).Newf("%s works only on this computer", name).WithHint("activate its environment, and write python instead"))
		}
	}
	if c.projectFile != "" {
		notify(notice.Infof("the packages come from %s", c.projectFile))
		return
	}
	if list.Doubt != "" && c.hasOwnPackages() {
		notify(notice.Unknown.Newf("cannot tell which packages %s needs: list them with -p or --environment", list.Doubt))
	}
	for _, name := range list.Activated {
		if active := pythonenv.Active(software.PythonOf(c.programs)); active != nil && !active.Is(name) {
			notify(notice.OtherProgram.About("python").Newf("the job activates %s, but gridctl takes its packages from %s", name, active.Dir).
				WithHint("activate " + name + " before you run gridctl"))
		}
	}
}

// uncalledPythonWarning returns a warning if --input sends a Python script, but no known call brings the user's packages, or "". A
// program such as make may run that script with the PC's own Python.
func (d *Draft) uncalledPythonWarning(files []sent.File) string {
	c, list := &d.software, d.Spec.Followed
	isPython := func(c calls.Call) bool { return c.Language == calls.Python || software.RunsAnyModule(c.Program) }
	if len(c.programs) == 0 || c.projectFile != "" || list.Doubt != "" || slices.ContainsFunc(list.Calls, isPython) || !c.hasOwnPackages() {
		return ""
	}
	for _, f := range files {
		if calls.LanguageOfFile(f.Path, "") == calls.Python && !folders.IsInside(f.Path, d.line.Arguments) && !strings.Contains(f.Path, ".whl/") {
			return fmt.Sprintf("cannot tell whether the command runs %s: if it does, list its packages with -p or --environment", f.Path)
		}
	}
	return ""
}

// hasOwnPackages reports whether the user has an active environment, or the project lists packages.
func (c *softwareChoice) hasOwnPackages() bool {
	return pythonenv.Active(cmp.Or(software.PythonOf(c.programs), "python3")) != nil || findEnvironmentFile() != ""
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
