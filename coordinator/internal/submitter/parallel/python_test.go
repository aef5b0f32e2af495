package parallel

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/jobfile"
	"idlegrid/coordinator/internal/submitter/pythonenv"
	"idlegrid/coordinator/internal/submitter/sent"
	"idlegrid/coordinator/internal/submitter/software"
	"idlegrid/jobs/manifest"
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
		spec, err := manifest.Read(bytes.NewReader(j.YAML), "job.yaml", ".", nil)
		must(t, err)
		s := software.PythonSources(spec, j.Arguments())
		if got := fmt.Sprintf("%s {%s %s %s %s}", software.PythonOf(j.Programs), s.Scripts, s.Imports, s.Modules, s.Code); got != want && software.PythonOf(j.Programs)+want != "" {
			t.Errorf("%s: %s, want %s", command, got, want)
		}
		if j, err = Translate([]string{command, ":::", "1"}, nil, Options{Packages: []string{"numpy"}}); err != nil || software.PythonOf(j.Programs) != "" {
			t.Errorf("%s with -p: %+v, %v", command, j, err)
		}
	}
}

func TestEveryCommandOfAListIsSearchedForPython(t *testing.T) {
	inProject(t)
	j, err := Translate([]string{":::", "python -m a 1", "python -m a 2", "python -c 'import b'", "python -m c", "python -c 'import d'"}, nil, Options{})
	must(t, err)
	spec, _ := loadPlan(t, j.YAML)
	sources := software.PythonSources(spec, j.Arguments())
	if got, want := fmt.Sprint(sources.Modules, sources.Code), "[a c] [import b import d]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestDataOfAnEditablePackageNeedsConsent(t *testing.T) {
	inProject(t)
	j, files := &Job{}, map[string]int64{"a/__init__.py": 1, "a/patients.csv": 1}
	must(t, j.UsePackages(software.Choice{Python: pythonenv.Choice{Wheels: []pythonenv.Wheel{{Name: "built.whl", Files: files}, {Name: "draft.whl", Files: files, Editable: true}}}}, "p"))
	d := sent.Describe(sent.Job{Files: j.Explain([]sent.File{{Path: "p/built.whl"}, {Path: "p/draft.whl"}})})
	if !strings.HasPrefix(d.Summary, "4 files") || !strings.Contains(d.Warning, "1 file that") || !strings.Contains(d.Warning, "draft.whl/a/patients.csv") {
		t.Errorf("%+v", d)
	}
}

func TestPythonInAScriptGetsTheProjectsPackages(t *testing.T) {
	inPinnedProject(t)
	must(t, os.WriteFile("requirements.txt", []byte("numpy"), 0o600))
	for row, want := range map[string]bool{"bash run.sh ::: 1": true, "pytest fit.py ::: 1": true, "bash count.sh ::: 1": false} {
		if yaml := pinnedJob(t, row); bytes.Contains(yaml, []byte("requirements.txt")) != want {
			t.Errorf("%s:\n%s", row, yaml)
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
	file, err := jobfile.Read(bytes.NewReader(pinnedJob(t, "papermill a.ipynb ::: out.ipynb")), jobfile.Stdin)
	must(t, err)
	certain, review, err := file.Missing()
	must(t, err)
	if got := fmt.Sprint(file.Spec.Imports, append(certain, review.Mentioned...)); got != "[helpers.py] [rate.csv]" {
		t.Error(got)
	}
}
