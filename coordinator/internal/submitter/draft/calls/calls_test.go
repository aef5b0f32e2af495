package calls

import (
	"cmp"
	"fmt"
	"io/fs"
	"strings"
	"testing"
)

// jobOf returns a job whose units run a script with one value each. The folder has that script as run.sh.
func jobOf(script string, values ...string) Job {
	files := map[string]string{
		"run.sh": script, "a.py": "", "b.py": "", "my fit.py": "", "sub/a.py": "", "a.R": "", "a.pl": "", "sim": "\x7fELF\x00", "locked.sh": "",
		"inline.py":        "#!/usr/bin/env -S uv run --script\n# /// script\n# ///",
		".venv/pyvenv.cfg": "", ".venv/bin/pip": "#!/bin/python",
		"tool": "#!/usr/bin/env -S python3 -u\n", "sum": "#!/usr/bin/awk -f\n", "plain": "#!\npython a.py", ".venv/bin/activate": "python b.py",
		"wrap.sh": `#!/bin/sh` + "\n" + `"$@"`, "default.sh": `python ${1:-${S:-a.py}}`, "lib.sh": "S=b.py\nused() { python a.py; }\nunused() { ./tool; }",
		"sub/cd.sh": `cd "$(dirname "$0")" || exit; python a.py`, "sub/suffix.sh": `python "${0%/*}/a.py"`,
		"sub/here.sh": `D=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" &>/dev/null && pwd); python "$D/../b.py"`,
	}
	if values == nil {
		values = []string{"1"}
	}
	return Job{
		Words: []string{"bash", "run.sh", Placeholder(0)}, Env: map[string]string{FunctionVariable("exported"): "() { python b.py\n}", "V": Placeholder(0)},
		Units: uint64(len(values)), Values: func(unit uint64) []string { return values[unit : unit+1] },
		IsFile: func(name string) bool { _, exists := files[name]; return exists },
		Read: func(name string) ([]byte, error) {
			if name == "locked.sh" {
				return nil, fs.ErrPermission
			}
			return []byte(files[name]), nil
		},
	}
}

// codeOf lists the scripts, modules and code that run.sh runs. A question mark stands for a doubt.
func codeOf(list List) string {
	var found []string
	for _, c := range list.Calls[1:] {
		if code := cmp.Or(c.Script, c.Module, strings.TrimSpace(c.Code)); code != "" {
			found = append(found, display(code))
		}
	}
	if list.Doubt != "" {
		found = append(found, "?")
	}
	return strings.Join(found, ", ")
}

var followed = map[string][]string{
	"a.py": {
		"python a.py -m b", "python3.13t -uWignore::DeprecationWarning -X dev a.py", "python -- a.py", "x=$(python a.py | sort)", "python <a.py",
		"/usr/bin/time -f %e -o b.py env -u X A=1 timeout -k5 --signal KILL 1h nice -10 stdbuf -oL python a.py", "env -S 'python a.py'",
		`for a in "-u a.py 1"; do python $a; done`, `eval "$(conda shell.bash hook)"; python2 -Q new a.py`,
		"trap 'rm a.py' EXIT; python a.py",
		"seq 2 | xargs -n 1 -I{} python a.py {}", "mpirun -np 2 python a.py", "unknown --flag bash -euo pipefail -c 'python a.py'",
		`sh -c 'python "$1"' _ a.py`, `eval "python a.py $1"`, "trap 'python a.py' EXIT", "bash -s a.py <<'E'\npython $1\nE",
		`${PYTHON:-python3} a.py`, `: ${P:=python}; $P a.py`, `O=; C="python -u"; $C $O a.py`, `$(which python) "$PWD/a.py"`,
		"python a.py\n<<0& \n1", "A=$(python a.py) export B",
		`f() { shift; "$@"; }; f 1 f 2 python a.py`, `f() { python a.py; f $(($1-1)); f $(($1-2)); }; f 9`, `set -e -- a.py; python $1`,
		`S=a.py; f() { local S=b.py; }; f; (S=b.py); S=b.py true; python $S`, `true && S=a.py && python $S`, "python a.py\r\n# gr\xf6\xdfe",
		"(cd sub); pushd sub; popd; cd sub; cd -; python a.py", "for d in x y; do cd $d; make; cd ..; done; python a.py", `python a.py; bash "$0" "$@"`,
	},
	"a.py, b.py": {"for s in {a,b}; do python $s.py; done", "if x; then python a.py; else exported; fi"},
	"b.py, a.py": {`find -exec python a.py \; -exec python b.py {} +`},
	"sub/a.py":   {"cd sub && python a.py", "env -C sub python a.py"},
	"": {
		"PATH=.venv/bin:$PATH; pip",
		"echo python a.py; cat a.py b.py # python a.py", "grep python -c a.py", "command -v python a.py", "f() { python a.py; }", "python missing.py",
		"python ../a.py; python /a.py; python ~/a.py; cd /tmp; python a.py", "x | python --version", "search --language python", "[ -f a.py ]", "tool",
	},
	"?": {
		"$TOOL a.py", "python $UNSET", "python *.py", "cd $(mktemp -d); python a.py", "cat a.py | python", "ls | xargs python", `eval "$(x)"`,
		"S=a.py; x && S=b.py; python $S", "if x; then cd sub; fi; python a.py", "S=a.py; read S; python $S", "echo 1 >a.py; python a.py",
		"poetry run python a.py", "strace ./tool", "poetry run a.py", "hyperfine 'python a.py'", "parallel exported ::: 1", "if ( fi", `c=(python a.py); "${c[@]}"`,
		"for n in a; do x >$n.py; python $n.py; done", "cp x sub/a.py; cd sub; python a.py",
		"if x; then f() { python a.py; }; else f() { python b.py; }; fi; f",
	},
	"a.py, ?":                 {"S=a.py; while x; do python $S; S=b.py; done", "python a.py python b.py", "PYTHONPATH=$(x)/src python a.py", "python a.py\nif ( fi"},
	"a":                       {"python -um a b.py", "python -ma", "python -c a", "python - b.py <<-E\n\ta\nE", "perl -ne a a.pl"},
	"f(…)":                    {`python -c "f($1)"`},
	"import …, ?":             {`python -c "import $M"`},
	"cProfile, a.py":          {"python -m cProfile -o out a.py"},
	"my fit.py":               {`python my\ fit.py`, `S="my fit.py"; python "$S"`},
	"a.pl":                    {"perl -i.save a.pl"},
	"1\n2":                    {"R -e 1 --vanilla -e 2"},
	"a.R":                     {"Rscript --vanilla a.R", "R CMD BATCH a.R", "R --file=a.R", "R --no-save --args b.py <a.R"},
	"tool, sum, sim":          {"./tool; nice ./sum; ./sim"},
	"plain, a.py":             {"./plain", "sh plain", ". plain", `PATH=$PWD:$PATH; plain`},
	"lib.sh, a.py, b.py":      {"source lib.sh; used; python $S"},
	"wrap.sh, a.py, b.py":     {"./wrap.sh ./wrap.sh python a.py; ./wrap.sh ./wrap.sh env -u X A=1 timeout -k 1 2 python b.py"},
	"default.sh, a.py":        {"S=b.py; sh default.sh"},
	"default.sh, b.py":        {"S=b.py sh default.sh", "set -a; S=b.py; sh default.sh", "S=b.py; export S; sh default.sh"},
	"default.sh, a.py, b.py":  {"sh default.sh ''; sh default.sh b.py"},
	"sub/cd.sh, sub/a.py":     {"sh sub/cd.sh", "cd sub; sh cd.sh"},
	"sub/suffix.sh, sub/a.py": {"sh sub/suffix.sh"},
	"sub/here.sh, b.py":       {". sub/here.sh"},
	"locked.sh, ?":            {"sh locked.sh"},
	".venv/bin/activate":      {". .venv/bin/activate"},
}

func TestFollow(t *testing.T) {
	for want, scripts := range followed {
		for _, script := range scripts {
			if list := Follow(jobOf(script)); codeOf(list) != want {
				t.Errorf("%s: got %q %s, want %q", script, codeOf(list), list.Doubt, want)
			}
		}
	}
}

func TestValuesThatChooseTheCode(t *testing.T) {
	for script, want := range map[string]string{
		"python $1.py":              "a.py, b.py",
		"./wrap.sh python -m m.$V":  "wrap.sh, m.a, m.sub, m.b",
		`python -c "import $1"`:     "import a, import sub, import b",
		"cd $1; python a.py":        "sub/a.py",
		`bash -c "python $1.py $1"`: "a.py, b.py",
	} {
		if got := codeOf(Follow(jobOf(script, "a", "sub", "a", "b"))); got != want {
			t.Errorf("%s: got %q, want %q", script, got, want)
		}
	}
}

func TestValuesWithSpaces(t *testing.T) {
	if got := codeOf(Follow(jobOf("python $1", "a.py 1", "-u b.py 2"))); got != "a.py, b.py" {
		t.Error(got)
	}
	j := jobOf("python a.py $1", "--seed 1")
	j.Units = 2 // Values panics for the second unit.
	if got := codeOf(Follow(j)); got != "a.py" {
		t.Error(got)
	}
}

func TestPythonPath(t *testing.T) {
	for _, setting := range []string{
		`PYTHONPATH="${PYTHONPATH:+$PYTHONPATH:}$PWD/a:b"`, `PYTHONPATH=b; PYTHONPATH=a${PYTHONPATH:+:$PYTHONPATH}`, "PYTHONPATH=a; PYTHONPATH+=:b:/c",
		strings.Repeat("if x; then PYTHONPATH=$PYTHONPATH:b; else PYTHONPATH=a:$PYTHONPATH; fi; ", 30) + "true",
	} {
		if list := Follow(jobOf(setting + "; export PYTHONPATH; python a.py")); list.Calls[len(list.Calls)-1].PythonPath != "a:b" || list.Doubt != "" {
			t.Errorf("%s: %+v", setting, list)
		}
	}
}

func TestEmptyValueSelectsTheDefault(t *testing.T) {
	if got := codeOf(Follow(jobOf("python ${1:-b.py}", "a.py", ""))); got != "a.py, b.py" {
		t.Error(got)
	}
}

func TestValuesThatAreDataAreNotRead(t *testing.T) {
	j := jobOf(`n=$(basename $1); ./wrap.sh timeout $1 python a.py "$@" | tool $V >$1.out; cd $1; make`)
	j.Units = 1_000_000_000 // Values panics for the second unit.
	if got := codeOf(Follow(j)); got != "wrap.sh, a.py" {
		t.Error(got)
	}
}

func TestDoubtNamesTheFirstCommand(t *testing.T) {
	if list := Follow(jobOf(`"$TOOL"  a | sort; $SECOND`)); list.Doubt != "`\"$TOOL\" a` in run.sh" {
		t.Errorf("%+v", list)
	}
}

func TestReadIncludesFunctionsThatAreNotCalled(t *testing.T) {
	var got []string
	for _, c := range Read(`own() { inner; }; other() { last; }; own; echo deploy "$(a)" | xargs bash -c b; trap c EXIT; eval d x`, 0).Calls {
		got = append(got, c.Program)
	}
	if strings.Join(got, " ") != "inner a echo xargs bash b c d last" {
		t.Errorf("got %q", got)
	}
}

func TestInputBeyondTheLimitsIsADoubt(t *testing.T) {
	var doubling strings.Builder
	for i := range 50 {
		fmt.Fprintf(&doubling, "f%d() { f%d; f%[2]d; }\n", i, i+1)
	}
	for name, script := range map[string]string{
		"length":        strings.Repeat("# comment\n", MaxScript/9),
		"parentheses":   strings.Repeat("( ", MaxScript/3),
		"substitutions": strings.Repeat("$(a ", 1500) + strings.Repeat(")", 1500),
		"pipeline":      strings.Repeat("a|", 20_000) + "a",
		"wrappers":      strings.Repeat("nice ", 20_000) + "a",
		"functions":     doubling.String() + "f0",
		"variables":     "x=a;" + strings.Repeat("x=$x$x;", 100) + "$x",
		"arguments":     `f() { f "$@" "$@"; }; f a`,
		"eval":          `x='eval "$x; $x"'; eval "$x"`,
	} {
		t.Run(name, func(t *testing.T) {
			script = "python -m first\n" + script
			if got := codeOf(Follow(jobOf(script))); got != "first, ?" || Read(script, 0).Doubt == "" {
				t.Errorf("got %.100q", got)
			}
		})
	}
}

func FuzzFollow(f *testing.F) {
	for _, scripts := range followed {
		for _, script := range scripts {
			f.Add(script, "a")
		}
	}
	f.Fuzz(func(t *testing.T, script, value string) {
		script = "python -m first\ntrue\n" + script
		j := jobOf(script, value, "")
		list, written := Follow(j), Read(script, 1)
		if list.Calls[1].Module != "first" || written.Calls[0].Module != "first" {
			t.Error("later text hides the first command")
		}
		for _, c := range list.Calls {
			if c.Script != "" && !j.IsFile(c.Script) {
				t.Errorf("%+v names no file of the job", c)
			}
		}
		if j.Words = strings.Split(value, " "); ShellCodeIndex(j.Words) >= len(j.Words) || len(Follow(j).Commands) > 0 {
			t.Errorf("wrong result for the words %q", j.Words)
		}
	})
}

func TestRSkipsItsStartupFiles(t *testing.T) {
	for script, want := range map[string][2]bool{
		"Rscript --vanilla a.R": {true, true}, "Rscript --no-init-file a.R": {true, false}, "Rscript --no-environ a.R": {false, true},
		"Rscript a.R --vanilla": {},
	} {
		if c := Follow(jobOf(script)).Calls[1]; [2]bool{c.SkipsProfile, c.SkipsEnviron} != want {
			t.Errorf("%s: got %+v", script, c)
		}
	}
}
