package e2e_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

// asSubmitter runs a program in the folder "project", with gridctl and the submitter's login.
func (g *grid) asSubmitter(code int, program string, args ...string) output {
	g.t.Helper()
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(g.ctx, program, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = g.path("project"), &stdout, &stderr
	cmd.Env = append(os.Environ(), "GRID_CONFIG="+g.path(g.submitter), "XDG_CACHE_HOME="+g.path("cache"), "PYTHONPATH=",
		"PATH="+filepath.Dir(g.program("gridctl"))+":"+os.Getenv("PATH"))
	if err := cmd.Run(); cmd.ProcessState.ExitCode() != code {
		g.t.Fatalf("%v: %v, want exit code %d\n%s%s", cmd.Args, err, code, &stdout, &stderr)
	}
	return output{stdout: stdout.String(), stderr: stderr.String(), code: code}
}

// TestScriptGetsThePackagesOfItsVenv runs a script that imports SciPy and a private package, without any list of packages.
func TestScriptGetsThePackagesOfItsVenv(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	needMicromamba(t)
	base, err := cachedCondaPython(pythonTestPackages)
	if err != nil {
		t.Fatal(err)
	}
	g := nativeGridOf(patientGrid(t, 3*patience), 1)
	g.put(g.path("source", "pyproject.toml"), "project = {name = 'office-rates', version = '1.0'}\ntool.setuptools.package-data.rates = ['*.txt']\n")
	g.put(g.path("source", "rates", "__init__.py"), "import pathlib\nRATE = int(pathlib.Path(__file__).with_name('token.txt').read_text())\n")
	g.put(g.path("source", "rates", "token.txt"), "3")
	g.put(g.path("project", "fit.py"), "import sys, rates, scipy.special\nprint(scipy.special.gamma(int(sys.argv[1])) * rates.RATE, scipy.__version__)\n")
	g.put(g.path("project", "optional.py"), "try: import rates\nexcept ImportError: print('without rates')\n")
	g.asSubmitter(0, base, "-m", "venv", "--system-site-packages", "--without-pip", ".venv")
	inVenv := func(script string) output {
		return g.asSubmitter(0, "bash", "-ec", "source .venv/bin/activate; "+script)
	}
	// Without direct_url.json, the package looks like one from an office's own index.
	inVenv("python -m pip install --no-index --no-build-isolation ../source; rm .venv/lib/*/site-packages/office*/direct_url.json")
	direct := inVenv("python fit.py 4; python fit.py 5").stdout

	const token = " --accept-risk office_rates-1.0-py3-none-any.whl/rates/token.txt"
	const line = token + " python fit.py {} ::: 4 5"
	for _, c := range []struct{ script, stdout, messages string }{
		{"gridctl parallel python fit.py ::: 4 || echo $?", "1\n", "nothing was sent¦pass" + token},
		{"gridctl parallel --reuse" + line, direct, ", scipy 1.¦your copy of office-rates¦office_rates-1.0-py3-none-any.whl/ (2 files)"},
		{"gridctl parallel --reuse" + line + "; LC_ALL=C ls -A", direct + ".venv\nfit.py\noptional.py\n", "reus"},
		{"gridctl parallel" + token + " ::: 'python -m optional' 'python -m fit 4' 'python3 -m fit 5 | cat'", direct, "your copy of office-rates"},
		{"gridctl parallel --save fit.yaml" + line + "; deactivate; gridctl submit fit.yaml --wait >&2; cat *-results/units/*/stdout", direct, "fit-packages/¦save it again"},
		{
			`XDG_CACHE_HOME=$PWD/.empty PATH=$VIRTUAL_ENV/bin "$(type -P gridctl)" parallel python3 optional.py ::: 1 || echo $?`, "1\n",
			"--accept-risk program:python3¦the PCs run their own python3, because¦micromamba is needed",
		},
	} {
		out := inVenv(c.script)
		if out.says(t, strings.Split(c.messages, "¦")...); out.stdout != c.stdout {
			t.Errorf("%s printed %q, want %q\n%s", c.script, out.stdout, c.stdout, out.stderr)
		}
	}
	g.put(g.path("project", "array.sh"), "set -e\nsource ../absent/etc/profile.d/conda.sh\nconda deactivate\ntimeout 100 uv run fit.py $1\n")
	g.put(g.path("tools", "uv"), "#!/bin/sh\necho \"$PWD/.venv/bin/python\"\n") // the answer to uv python find
	if out := inVenv("deactivate; chmod +x ../tools/uv; PATH=$PWD/../tools:$PATH gridctl parallel" + token + " bash array.sh ::: 4 5"); out.stdout != direct {
		t.Errorf("a script with wrappers printed %q, want %q\n%s", out.stdout, direct, out.stderr)
	}
	if out := inVenv("rm -rf .empty; gridctl parallel --dry-run --input ." + line); strings.Contains(out.stderr, "starts with a dot") {
		t.Errorf("gridctl warns about its own temporary folder:\n%s", out.stderr)
	}
}
