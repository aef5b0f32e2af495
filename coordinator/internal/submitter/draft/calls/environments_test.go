package calls

import (
	"slices"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/standin"
)

func TestEnvironments(t *testing.T) {
	const tools, both = standin.Tools, standin.Source + " " + standin.Tools
	uv, ml := Environment{Tool: "uv", IsRun: true, Dir: "."}, Environment{Tool: "conda", Name: "ml", Dir: "."}
	for _, c := range []struct {
		script   string
		want     Environment
		standIns string
		last     string // the script or module of the last call
	}{
		{"uv sync --frozen; uv run python a.py", uv, tools, "a.py"},
		{"timeout 5 uv run -- a.py --with x", uv, tools, "a.py"},
		{"uv -q run --extra=a --group b -m pkg", Environment{Tool: "uv", IsRun: true, Options: "-q\n--extra=a\n--group=b\n-m\n", Dir: "."}, tools, "pkg"},
		{"cd sub; uv run a.py", Environment{Tool: "uv", IsRun: true, Dir: "sub"}, tools, "sub/a.py"},
		{"cd sub; uv run ../inline.py", Environment{Tool: "uv", IsRun: true, Subject: "inline.py", Dir: "."}, tools, "inline.py"},
		{"uv run python inline.py", uv, tools, "inline.py"},
		{"./inline.py", Environment{Tool: "uv", IsRun: true, Options: "--script\n", Subject: "inline.py", Dir: "."}, tools, "inline.py"},
		{"pixi run -e r Rscript a.R", Environment{Tool: "pixi", IsRun: true, Name: "r", Subject: "Rscript", Dir: "."}, tools, "a.R"},
		{"mamba run -n env$1 python a.py", Environment{Tool: "mamba", IsRun: true, Name: "env1", Dir: "."}, tools, "a.py"},
		{`eval "$(conda shell.bash hook)"; conda activate ml; python a.py; conda deactivate`, ml, tools, "a.py"},
		{". ~/conda/etc/profile.d/conda.sh; conda activate ml; python a.py", ml, both, "a.py"},
		{"source activate ml; python a.py", ml, standin.Source, "a.py"},
		{`cd sub; . "$PWD/../.venv/bin/activate"`, Environment{Name: "./sub/../.venv", Dir: "."}, "", ".venv/bin/activate"},
		{". ~/v/bin/activate; python a.py", Environment{Name: "~/v", Dir: "."}, standin.Source, "a.py"},
	} {
		list := Follow(jobOf(c.script))
		last := list.Calls[len(list.Calls)-1]
		if !slices.Equal(list.Environments, []Environment{c.want}) || strings.Join(list.StandIns, " ") != c.standIns || last.Script+last.Module != c.last ||
			list.Doubt+list.Refusal.Reason != "" {
			t.Errorf("%s: %#v", c.script, list)
		}
	}
}

func TestFormsThatThePCsCannotHonour(t *testing.T) {
	for script, want := range map[string]string{
		"uv run --with rich a.py":                                 "run.sh: the PCs cannot honour uv run --with",
		`source /opt/venv/bin/activate; echo "${BASH_SOURCE[1]}"`: "run.sh reads its caller",
		"uv run --env-file=.env a.py":                             "uv run --env-file",
		"uv --directory sub run a.py":                             "uv run --directory",
		"conda run --cwd sub python a.py":                         "conda run --cwd",
		"pixi run 'python a.py | sort'":                           "quoted command",
		"~/.local/bin/uv run a.py":                                "~/.local/bin/uv exists only on this computer",
		"sh -c '. /opt/venv/bin/activate'":                        "only bash can skip it",
		"/opt/conda/bin/conda run -n ml a.R":                      "exists only on this computer",
	} {
		if got := Follow(jobOf(script)).Refusal; !strings.Contains(got.Reason, want) || got.Hint == "" {
			t.Errorf("%s: %+v", script, got)
		}
	}
}

func TestGuardedCommands(t *testing.T) {
	for script, isGuarded := range map[string]bool{
		"module load r; sh -c '. /opt/venv/bin/activate'":                                                                  false,
		"cd a && module load r; sh -c 'cd a && . /opt/venv/bin/activate'":                                                  false,
		"hash module && module purge; module load r || true; sh -c '[ -d /opt/venv ] && echo && . /opt/venv/bin/activate'": true,
		"(cd a) && module load r || exit; sh -c '. /opt/venv/bin/activate || exit 1'":                                      false,
		"if command -v module; then module load r; fi; sh -c '[ -d /opt/venv ] && . /opt/venv/bin/activate'":               true,
	} {
		list := Follow(jobOf(script))
		if list.LoadsModules == isGuarded || (list.Refusal.Reason == "") != isGuarded || list.Environments[0].IsGuarded != isGuarded {
			t.Errorf("%s: %+v", script, list)
		}
	}
}
