package parallel

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
)

func inPinnedProject(t *testing.T) {
	t.Chdir(t.TempDir())
	tree := fstest.MapFS{}
	for name, text := range map[string]string{
		"fit.py": "import helper", "helper.py": "", "other.py": "import extra", "extra.py": "", "spawn.py": "run(['python', 'other.py'])",
		"pkg/__init__.py": "", "pkg/__main__.py": "import helper", "src/main.py": "import lib", "src/lib.py": "",
		"tool": "#!/usr/bin/env python3\nimport helper", "fit.R": "source('lib.R')", "lib.R": "", "x.pl": "", "x.jl": "",
		"run.sh": "#!/bin/sh\npython3 fit.py $1", "count.sh": "wc -l $1; echo other.py; cat extra.py",
		"a.csv": "", "b.csv": "", "a.idx": "", "b.idx": "", "lines.txt": "python fit.py 1\npython -m other 2\n",
	} {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	must(t, os.CopyFS(".", tree))
	t.Setenv("BASH_FUNC_fit%%", "() {  wc a.idx \"$1\"\n}")
}

// translateRow translates "COMMAND ::: VALUES [--input FILES]".
func translateRow(t *testing.T, row string, o Options) *Job {
	t.Helper()
	command, rest, _ := strings.Cut(row, " ::: ")
	values, inputs, _ := strings.Cut(rest, " --input ")
	o.Inputs = append(o.Inputs, strings.Fields(inputs)...)
	j, err := Translate(append([]string{command, ":::"}, strings.Fields(values)...), nil, o)
	must(t, err)
	return j
}

// draftOfRow prepares a row for translateRow, or one that has the keys of a job.yaml.
func draftOfRow(t *testing.T, row string, reuse bool) *draft.Draft {
	t.Helper()
	if strings.Contains(row, " ::: ") {
		d, _ := draftOf(t, translateRow(t, row, Options{Reuse: reuse}))
		return d
	}
	return draftOfYAML(t, fmt.Sprintf("name: j\nreuse: %t\n%s\n", reuse, strings.ReplaceAll(row, " ¦ ", "\n")))
}

func draftOfYAML(t *testing.T, yaml string) *draft.Draft {
	t.Helper()
	source := draft.Source{Path: draft.Stdin, Stdin: strings.NewReader(yaml)}
	d, err := draft.Prepare(t.Context(), source, draft.Options{Purpose: draft.Save, Notify: func(notice.Notice) {}})
	if err != nil {
		t.Fatalf("%v\n%s", err, yaml)
	}
	return d
}

// Users' seeds and reused results depend on these values, so a row must not be updated to fit the code.
func TestJobsKeepTheirFilesSeedsAndReuseKeys(t *testing.T) {
	table, err := os.ReadFile("testdata/pinned.txt")
	must(t, err)
	inPinnedProject(t)
	for line := range strings.Lines(string(table)) {
		row, want, _ := strings.Cut(strings.TrimSpace(line), " → ")
		spec := draftOfRow(t, row, false).Spec
		plain := planFor(t, spec)
		unit, err := planFor(t, draftOfRow(t, row, true).Spec).Unit(0)
		must(t, err)
		seed := unit.Env[slices.IndexFunc(unit.Env, func(v manifest.EnvVar) bool { return v.Name == "GRID_SEED" })].Value
		got := fmt.Sprintf("%s seeds %x key %x GRID_SEED %s", slices.Concat(spec.Inputs, spec.UnitInputs), plain.Identity[:4], unit.Key[:4], seed)
		if got != want {
			t.Errorf("%s → %s\nwant %s", row, got, want)
		}
	}
}
