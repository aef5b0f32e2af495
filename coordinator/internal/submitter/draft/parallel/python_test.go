package parallel

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/software"
)

func TestPythonOfACommand(t *testing.T) {
	inProject(t)
	must(t, os.WriteFile("tool", []byte("#!/usr/bin/env python3\n"), 0o600))
	for command, want := range map[string]string{
		"python fit.py -m x":                        "python {[fit.py] [helpers.py] [] []}",
		"timeout 5 python3.12 fit.py {} | sort":     "python3.12 {[fit.py] [helpers.py] [] []}",
		"python -W ignore -u -m helpers":            "python {[] [helpers.py] [helpers] []}",
		"python -c 'import a; f({})'":               "python {[] [] [] [import a; f(x)]}",
		"python -m helpers {} | cat":                "python {[] [helpers.py] [helpers] []}",
		"python -mhelpers":                          "python {[] [helpers.py] [helpers] []}",
		"python -m a{}":                             "python {[] [] [a1] []}",
		"python3.9 -m a; python -m b; python3 -m c": "python {[] [] [a b c] []}",
		"./tool":                   "python3 {[tool] [] [] []}",
		"/usr/bin/python3 fit.py":  "",
		"grep python fit.py":       "",
		"search --language python": "",
	} {
		j, err := Translate([]string{command, ":::", "1"}, nil, Options{Inputs: []string{"*.py"}})
		must(t, err)
		d, _ := draftOf(t, j)
		s := software.PythonSources(d.Spec, j.Arguments)
		if got := fmt.Sprintf("%s {%s %s %s %s}", pythonOf(d), s.Scripts, s.Imports, s.Modules, s.Code); got != want && pythonOf(d)+want != "" {
			t.Errorf("%s: %s, want %s", command, got, want)
		}
	}
}

// pythonOf returns the name of the Python whose packages go with a job, or "".
func pythonOf(d *draft.Draft) string {
	var programs []string
	for _, c := range d.Spec.Followed.Calls {
		programs = append(programs, c.Program)
	}
	return software.PythonOf(programs)
}

func TestEveryCommandOfAListIsSearchedForPython(t *testing.T) {
	inProject(t)
	j, err := Translate([]string{":::", "python -m a 1", "python -m a 2", "python -c 'import b'", "python -m c", "python -c 'import d'"}, nil, Options{})
	must(t, err)
	d, _ := draftOf(t, j)
	sources := software.PythonSources(d.Spec, j.Arguments)
	if got, want := fmt.Sprint(sources.Modules, sources.Code), "[a c] [import b import d]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestPythonInAScriptGetsTheProjectsPackages(t *testing.T) {
	inPinnedProject(t)
	must(t, os.WriteFile("requirements.txt", []byte("numpy"), 0o600))
	for row, want := range map[string]bool{"bash run.sh ::: 1": true, "pytest fit.py ::: 1": true, "bash count.sh ::: 1": false} {
		if request, _ := draftOfRow(t, row, false).Spec.Packages(); len(request.Pip) > 0 != want {
			t.Errorf("%s: %+v", row, request)
		}
		d, _ := draftOf(t, translateRow(t, row, Options{Packages: []string{"r-base"}}))
		if request, _ := d.Spec.Packages(); len(request.Pip) > 0 {
			t.Errorf("%s with -p: %+v", row, request)
		}
	}
}

func TestPythonScriptWithoutAKnownCall(t *testing.T) {
	inPinnedProject(t)
	must(t, os.WriteFile("requirements.txt", []byte("numpy"), 0o600))
	for line, want := range map[string]bool{"make ::: 1": true, "du ::: src": false, "python3 fit.py ::: 1": false} {
		if _, warnings := sentBy(t, line, Options{Inputs: []string{"src"}}); strings.Contains(warnings, "cannot tell whether") != want {
			t.Errorf("%s: %s", line, warnings)
		}
	}
}

func TestNotebookIsReadLikeAScript(t *testing.T) {
	inProject(t)
	must(t, os.WriteFile("rate.csv", nil, 0o600))
	must(t, os.WriteFile("a.ipynb", []byte(`{"cells": [{"cell_type": "code", "source": "import helpers\nopen('rate.csv')"}]}`), 0o600))
	d := draftOfRow(t, "papermill a.ipynb ::: out.ipynb", false)
	if got := fmt.Sprint(d.Spec.Imports, slices.Concat(d.Missing())); got != "[helpers.py] [rate.csv]" {
		t.Error(got)
	}
}
