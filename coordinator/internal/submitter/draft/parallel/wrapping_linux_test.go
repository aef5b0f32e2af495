package parallel

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/software"
)

// layer puts a command into another one. In its texts, CMD is the inner command, QUOTED the same as one word, and NAME a new name.
type layer struct {
	command  string
	script   string // NAME.sh
	function string // the body of the exported function NAME
	isShell  bool   // only a shell can run the result
	mayWarn  bool
}

var layers = []layer{
	{command: "timeout -k 5 60 CMD"},
	{command: "nice -n 1 CMD"},
	{command: "/usr/bin/env -u X A=1 CMD"},
	{command: "stdbuf -oL CMD"},
	{command: "bash -euo pipefail -c QUOTED"},
	{command: `bash -c 'exec "$@"' _ CMD`},
	{command: "bash NAME.sh", script: "set -e\nCMD\ntrue"},
	{command: "./NAME.sh", script: "#!/usr/bin/env bash\ncd \"$(dirname \"$0\")\"\nmain() { CMD; }\nmain"},
	{command: "bash NAME.sh 3 CMD", script: `tries=$1; shift; for i in $(seq $tries); do "$@" && break; done`},
	{command: "bash NAME.sh QUOTED", script: `eval "$1"`},
	{command: "eval QUOTED", isShell: true},
	{command: "echo 1 | xargs -I@NAME@ CMD", isShell: true},
	{command: "{ CMD; } | cat", isShell: true},
	{command: `echo "$( CMD )"`, isShell: true},
	{command: "if true; then CMD; fi", isShell: true},
	{command: "source NAME.sh", script: "CMD", isShell: true},
	{command: ". ./NAME.sh; NAME", script: "NAME() { CMD; }", isShell: true},
	{command: "NAME", function: "CMD", isShell: true},
	{command: "NAME CMD", function: `"$@"`, isShell: true},
	{command: "unknown-wrapper CMD", mayWarn: true},
	{command: "$(echo nice) CMD", isShell: true, mayWarn: true},
	{command: "echo QUOTED | bash", isShell: true, mayWarn: true},
}

// wrap returns a command inside random layers, and whether a warning about it is acceptable.
func wrap(t *testing.T, random *rand.Rand, command string) (_ string, mayWarn bool) {
	isShell := false
	for depth := range 1 + random.IntN(5) {
		l, name := layers[random.IntN(len(layers))], fmt.Sprint("layer", depth)
		if isShell && strings.HasSuffix(l.command, " CMD") {
			command = "bash -c " + shellQuoted(command)
		}
		fill := strings.NewReplacer("CMD", command, "QUOTED", shellQuoted(command), "NAME", name).Replace
		if l.script != "" {
			must(t, os.WriteFile(name+".sh", []byte(fill(l.script)), 0o700))
		} else if l.function != "" {
			t.Setenv(calls.FunctionVariable(name), "() { "+fill(l.function)+"\n}")
		}
		command, isShell, mayWarn = fill(l.command), l.isShell, mayWarn || l.mayWarn
		t.Log(command, "|", fill(l.script+l.function))
	}
	return command, mayWarn
}

// softwareOf returns the modules of a one-line job with everything that decides its packages, and the warnings that these may be incomplete.
func softwareOf(t *testing.T, command string) (_ string, warnings []string) {
	j, err := Translate([]string{command, ":::", "1"}, nil, Options{NoValues: true})
	must(t, err)
	d, warnings := draftOf(t, j)
	s := software.PythonSources(d.Spec, j.Arguments)
	s.Inputs = slices.DeleteFunc(s.Inputs, func(name string) bool { return strings.HasPrefix(name, "layer") })
	warnings = slices.DeleteFunc(append(warnings, d.Spec.Notes...), func(w string) bool { return !strings.HasPrefix(w, "cannot tell") })
	return fmt.Sprint(pythonOf(d), s), warnings
}

func TestWrappingKeepsModulesAndPackages(t *testing.T) {
	inner := []string{"python3 fit.py", "python3 -Wignore::DeprecationWarning src/main.py", "python3 -um fit", "python3 -c 'import fit'", "./tool"}
	venv := t.TempDir()
	must(t, os.CopyFS(venv, fstest.MapFS{
		"pyvenv.cfg": {}, "bin/python3": {Data: []byte("#!/bin/sh\necho ran"), Mode: 0o700},
		"bin/unknown-wrapper": {Data: []byte("#!/bin/bash\n\"$@\""), Mode: 0o700},
	}))
	t.Setenv("PATH", filepath.Join(venv, "bin")+":/usr/bin:/bin")
	for seed := range uint64(300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inPinnedProject(t)
			must(t, os.Chmod("tool", 0o700))
			random := rand.New(rand.NewPCG(seed, 0))
			call := inner[random.IntN(len(inner))]
			want, _ := softwareOf(t, call)
			command, mayWarn := wrap(t, random, call)
			if out, err := exec.CommandContext(t.Context(), "bash", "-c", command).CombinedOutput(); string(out) != "ran\n" {
				t.Fatalf("a direct run does not make the call: %s, %v", out, err)
			}
			got, warnings := softwareOf(t, command)
			if !strings.HasPrefix(want, "python3") || len(warnings) == 0 && got != want || len(warnings) > 0 && !mayWarn {
				t.Errorf("got %s with the warnings %q, want %s", got, warnings, want)
			}
		})
	}
}

func TestFunctionsThatAScriptCalls(t *testing.T) {
	inPinnedProject(t)
	must(t, os.WriteFile("run.sh", []byte("outer; sort"), 0o600))
	for name, body := range map[string]string{"outer": "query_db", "query_db": "PGPASSWORD=x psql", "sort": "command sort"} {
		t.Setenv(calls.FunctionVariable(name), "() { "+body+"\n}")
	}
	if spec := draftOfRow(t, "bash run.sh ::: 1", false).Spec; len(spec.Job.Env) != 1 || spec.Job.Env[0].Name != calls.FunctionVariable("outer") {
		t.Error(spec.Job.Env)
	}
	must(t, os.WriteFile("lib", []byte("query_db"), 0o600))
	if missing, _ := draftOfRow(t, ". ./lib ::: 1", false).Missing(); fmt.Sprint(missing) != "[$query_db]" {
		t.Error(missing)
	}
}
