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

// findProjectFile returns the file of packages that a line falls back on, or "".
func (d *Draft) findProjectFile() string {
	if slices.ContainsFunc(d.Spec.Followed.Calls, calls.Call.RunsActivePython) || d.line.SuggestsPython {
		return d.findEnvironmentFile()
	}
	return ""
}

// listPrograms sets the programs that the project's file does not cover.
func (d *Draft) listPrograms() {
	c, list := &d.software, d.Spec.Followed
	c.programs = nil
	isSeen := map[string]bool{}
	for _, call := range list.Calls {
		if !isSeen[call.Program] && (c.projectFile == "" || !call.RunsActivePython()) {
			c.programs, isSeen[call.Program] = append(c.programs, call.Program), true
		}
	}
}

// reportPrograms names the calls whose packages the job cannot get.
func (d *Draft) reportPrograms(notify func(notice.Notice)) {
	c := &d.software
	for _, name := range c.programs {
		if calls.LanguageOfProgram(name) == calls.Python && strings.Contains(name, "/") && pythonenv.DirOf(name) != "" {
			notify(notice.OtherProgram.About(name).Newf("%s works only on this computer", name).WithHint("activate its environment, and write python instead"))
		}
	}
	if doubt := d.Spec.Followed.Doubt; doubt != "" && d.findProjectFile() == "" && d.hasOwnPackages() {
		notify(notice.Unknown.Newf("cannot tell which packages %s needs: list them with -p or --environment", doubt))
	}
}

// uncalledPythonWarning returns a warning if --input sends a Python script, but no known call brings the user's packages, or "". A
// program such as make may run that script with the PC's own Python.
func (d *Draft) uncalledPythonWarning(files []sent.File) string {
	c, list := &d.software, d.Spec.Followed
	isPython := func(c calls.Call) bool { return c.Language == calls.Python || software.RunsAnyModule(c.Program) }
	if len(c.programs) == 0 || c.projectFile != "" || list.Doubt != "" || slices.ContainsFunc(list.Calls, isPython) || !d.hasOwnPackages() {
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
func (d *Draft) hasOwnPackages() bool {
	return pythonenv.Active(cmp.Or(software.PythonOf(d.software.programs), "python3")) != nil || d.findEnvironmentFile() != ""
}

// findEnvironmentFile returns the first file that lists packages in the current folder or else in the root, or "".
func (d *Draft) findEnvironmentFile() string {
	names := []string{"environment.yml", "environment.yaml", "requirements.txt", "pyproject.toml"}
	for _, name := range names {
		names = append(names, folders.Relative(d.Spec.Job.StartFolder, name))
	}
	for _, name := range names {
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
