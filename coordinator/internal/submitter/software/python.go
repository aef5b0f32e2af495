package software

import (
	"context"
	"errors"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/pythonenv"
	"idlegrid/jobs/notice"
)

// RunsAnyModule reports whether a program such as pytest may run any Python file of the job. Other programs, such as a formatter, only
// read those files, whose imports must then not send packages.
func RunsAnyModule(name string) bool {
	return slices.Contains([]string{"pytest", "py.test", "coverage"}, name)
}

// PythonSources returns the Python code that a job runs. arguments has the files that a command line names.
func PythonSources(spec *jobfile.Spec, arguments map[string]bool) pythonenv.Sources {
	sources, isRun := pythonenv.Sources{Dir: spec.Dir, Start: spec.Job.StartFolder, Inputs: spec.Inputs}, map[string]bool{}
	var runsAnyModule bool
	for _, call := range spec.Followed.Calls {
		switch {
		case RunsAnyModule(call.Program):
			runsAnyModule = true
		case calls.LanguageOfProgram(call.Program) == calls.Python && call.Script != "":
			isRun[call.Script] = true
		case isPython(call.Program) && call.Module != "":
			sources.Modules = append(sources.Modules, strings.ReplaceAll(call.Module, calls.Unknown, "x"))
		case isPython(call.Program) && call.Code != "":
			sources.Code = append(sources.Code, strings.ReplaceAll(call.Code, calls.Unknown, "x"))
		}
	}
	files := spec.Scripts
	if runsAnyModule {
		files = slices.Compact(slices.Sorted(slices.Values(slices.Concat(files, spec.Inputs, spec.UnitInputs))))
	}
	for _, name := range files {
		switch isModule := calls.LanguageOfFile(name, "") == calls.Python; {
		case calls.IsNotebook(name):
			sources.Notebooks = append(sources.Notebooks, name)
		case isRun[name] || isModule && arguments[name]:
			sources.Scripts = append(sources.Scripts, name)
		case isModule:
			sources.Imports = append(sources.Imports, name)
		}
	}
	return sources
}

// needsDiscovery reports whether a program of a conda environment runs code whose packages the plan may lack.
func (w *plan) needsDiscovery(p program) bool {
	runsCode := slices.ContainsFunc(w.spec.Followed.Calls, func(c calls.Call) bool {
		return c.Program == p.name && (RunsAnyModule(p.name) || calls.IsNotebook(c.Script) || calls.LanguageOfProgram(p.name) == calls.Python)
	})
	return p.origin == fromConda && p.python != nil && runsCode && len(w.listed.Packages) == 0 && !w.hasAllOf(p.python)
}

// hasAllOf reports whether the plan has a whole conda environment, in which pip has installed nothing.
func (w *plan) hasAllOf(e *pythonenv.Environment) bool {
	return w.isWhole[e.Dir] && !w.own.hasPipPackages()
}

// addPython adds an interpreter and entry points. A job can have only one Python, so the interpreter's environment wins.
func (w *plan) addPython(ctx context.Context, programs []program) {
	all := append(slices.Clone(programs), filter(w.programs, w.needsDiscovery)...)
	if len(all) == 0 {
		return
	}
	active := all[max(0, slices.IndexFunc(all, func(p program) bool { return isPython(p.name) }))].python
	sources := PythonSources(w.spec, w.Arguments)
	for _, p := range all {
		if !isPython(p.name) && p.python.Dir == active.Dir {
			sources.Programs = append(sources.Programs, p.name)
		}
	}
	choice, err := active.Choose(ctx, sources, pythonenv.Options{
		Platform: w.spec.Job.Platforms[0], SolverLog: OnlyProgress(w.Notify), Notify: w.note,
	})
	for _, p := range programs {
		// An entry point may need any package of its conda environment. So may a script whose imports are unknown.
		if p.conda != nil && (err != nil && isPython(p.name) || err == nil && choice != nil && slices.Contains(choice.Programs, p.name)) {
			err = errors.Join(err, w.addEnvironment(p.conda))
		}
	}
	if !w.hasAllOf(active) {
		w.discoveryErr = err
	}
	switch {
	case err == nil:
		w.usePython(choice, programs)
	case w.hasAllOf(active):
		w.note(notice.Infof("cannot choose the packages by their imports: %s", oneLine(err)))
		w.programs = append(w.programs, programs...)
	case w.isWhole[active.Dir] || len(programs) == 0:
		w.programs = append(w.programs, filter(programs, func(p program) bool { return isPython(p.name) })...)
		w.note(notice.Unknown.Newf("the job may lack Python packages of %s: %s", active.Dir, oneLine(err)).WithHint(w.listHint()))
	default:
		w.warnOfFailure(programs, err)
	}
}

// usePython records the result of the discovery, which is nil if the job needs no Python.
func (w *plan) usePython(choice *pythonenv.Choice, programs []program) {
	if w.python = choice; choice != nil {
		w.own.addChoice(choice)
		w.programs = append(w.programs, filter(programs, func(p program) bool { return isPython(p.name) || slices.Contains(choice.Programs, p.name) })...)
	}
}
