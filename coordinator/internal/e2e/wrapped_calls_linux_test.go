package e2e_test

import (
	"os"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

// wrappedCallFiles is a project whose scripts still succeed without the venv's package, but print another number.
var wrappedCallFiles = map[string]string{
	"rate.py":      "import sys\ntry: from rates import RATE\nexcept ImportError: RATE = 1\nprint(int(sys.argv[1]) * RATE)\n",
	"fit.py":       "import sys, model\ntry: from rates import RATE\nexcept ImportError: RATE = 1\nprint(model.parse(sys.argv[1]) * RATE)\n",
	"plain.py":     "import sys, model\nprint(model.parse(sys.argv[1]) * 2)\n",
	"model.py":     "parse = int\n",
	"run.sh":       "python fit.py $1; echo finished\n",
	"plain.sh":     "python3 plain.py $1; echo finished\n",
	"plain.yaml":   "name: plain\ncommand: sh plain.sh 3\nunits: 1\nretries: 0\naccept_risks: program:python3\n",
	"sourcing.sh":  "source ./functions.sh\nfit $1; echo finished\n",
	"functions.sh": "fit() { python fit.py $1; }\n",
	"lacking.sh":   "absent-solver $1; echo finished\n",
	"tool":         "#!/bin/sh\ncat \"$2.tpr\"\n",
	"a.tpr":        "first\n",
	"b.tpr":        "second\n",
}

// wrappedCall is a line of bash that uses the grid, and one that does the same directly.
type wrappedCall struct {
	name, onGrid, direct string
	stdout               string
	warning              string // empty if there must be none
}

func wrappedCalls() []wrappedCall {
	call := func(name, command, stdout string) wrappedCall {
		return wrappedCall{name: name, onGrid: "gridctl parallel " + command + " ::: 3", direct: command + " 3", stdout: stdout}
	}
	const function = "rate() { python3 rate.py $1; }; export -f rate; "
	return []wrappedCall{
		call("unwrapped", "python3 fit.py", "6\n"),
		call("time", "/usr/bin/time python3 rate.py", "6\n"),
		call("env", "/usr/bin/env python3 rate.py", "6\n"),
		{name: "function", onGrid: function + "gridctl parallel rate ::: 3", direct: function + "rate 3", stdout: "6\n"},
		call("timeout", "timeout 60 python3 fit.py", "6\n"),
		call("nice", "nice python3 fit.py", "6\n"),
		call("option", "python3 -Wignore::DeprecationWarning fit.py", "6\n"),
		call("script", "bash run.sh", "6\nfinished\n"),
		call("sourced script", "bash sourcing.sh", "6\nfinished\n"),
		{
			name: "script in job.yaml", onGrid: "gridctl submit plain.yaml --wait -d ../plain >&2; cat ../plain/units/*/stdout",
			direct: "sh plain.sh 3", stdout: "6\nfinished\n",
		},
		{
			name: "file without its extension", onGrid: "gridctl parallel ./tool -deffnm {.} ::: *.tpr",
			direct: "./tool -deffnm a; ./tool -deffnm b", stdout: "first\nsecond\n",
		},
		{
			name: "missing program", onGrid: "gridctl parallel sh lacking.sh ::: 3 || gridctl resume --accept-risk program:absent-solver", direct: "sh lacking.sh 3", stdout: "finished\n",
			warning: `  unit 0 could not find the program "absent-solver"`,
		},
	}
}

// TestWrappedCallsEqualTheirDirectRuns checks that a call keeps its files and packages behind wrappers, functions and shell scripts.
func TestWrappedCallsEqualTheirDirectRuns(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	needMicromamba(t)
	base, err := cachedCondaPython(pythonTestPackages)
	if err != nil {
		t.Fatal(err)
	}
	g := nativeGridOf(patientGrid(t, 3*patience), 1)
	for name, text := range wrappedCallFiles {
		g.put(g.path("project", name), text)
	}
	g.put(g.path("source", "pyproject.toml"), "project = {name = 'office-rates', version = '1.0'}\n")
	g.put(g.path("source", "rates", "__init__.py"), "RATE = 2\n")
	g.asSubmitter(0, base, "-m", "venv", "--system-site-packages", "--without-pip", ".venv")
	g.asSubmitter(0, ".venv/bin/python", "-m", "pip", "install", "--no-index", "--no-build-isolation", "../source")
	g.asSubmitter(0, "chmod", "+x", "tool")
	inVenv := func(script string) output { // A failure appears in the output, so that the other calls still run.
		return g.asSubmitter(0, "bash", "-c", `unset PYTHONPATH; source .venv/bin/activate; bash -ec "$0" || echo "exit code $?"`, script)
	}
	for _, c := range wrappedCalls() {
		t.Run(c.name, func(t *testing.T) {
			if _, err := os.Stat("/usr/bin/time"); err != nil && c.name == "time" { // The sandbox has this machine's /usr.
				t.Skip(err)
			}
			if direct := inVenv(c.direct); direct.stdout != c.stdout {
				t.Fatalf("%s printed %q, want %q\n%s", c.direct, direct.stdout, c.stdout, direct.stderr)
			}
			out := inVenv(c.onGrid)
			if out.stdout != c.stdout || !strings.Contains(out.stderr, c.warning) || c.warning == "" && strings.Contains(out.stderr, "warning: ") {
				t.Errorf("%s printed %q, want %q and the warning %q\n%s", c.onGrid, out.stdout, c.stdout, c.warning, out.stderr)
			}
		})
	}
}
