package userfolder

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

func TestResultsPlantNoCode(t *testing.T) {
	const planted = `venv/bin/python sims/.venv/bin/python sims/.Rprofile .envrc a/b/.vscode/tasks.json a/.RData a/.zarray/x
		new/pyvenv.cfg new/lib/a.py conda/conda-meta/history conda/bin/R tools/bin/activate tools/bin/pip a/lib/site-packages/a.pth
		renv/activate.R a/node_modules/a/index.js a/Node_Modules/b a/conftest.py a/SiteCustomize.py rlib/p/Meta/package.rds rlib/p/R/p
		mine/bin/pip mine/data.csv bare.git/hooks/update sub/.git/x GNUmakefile a/makefile a/pytest.ini sitecustomize.abi3.so a/usercustomize.pyd
		tox.ini a/setup.cfg pyproject.toml a/uv.toml tool-1.dist-info/entry_points.txt a/tool.egg-info/PKG-INFO`
	const data = "out.zarr/.zarray out/.part-0.crc out/.done bin/model lib/a.txt envs/a.csv model.pth a/head b/HEAD/times.csv"
	c := newCollector(t)
	c.options.Replace = true
	c.write("mine/pyvenv.cfg", "1")
	c.write("bare.git/refs/heads/main", "1")
	names := strings.Fields(planted + " " + data)
	c.f = open(t, t.TempDir(), results.Job{Name: "planted", Units: uint64(len(names))})
	putFiles(t, c.f, names...)
	got, err := Collect(c.f, c.target, c.options)
	if err != nil || len(got.Withheld) != len(strings.Fields(planted)) {
		t.Errorf("got %+v, %v", got, err)
	}
	for i, name := range names {
		if arrived := contentOf(c.target, name) == "new"; arrived != (i >= len(strings.Fields(planted))) {
			t.Errorf("%s: arrived is %t", name, arrived)
		}
	}
}

func TestAProjectThatIsAnEnvironmentStillGetsData(t *testing.T) {
	c := newCollector(t)
	c.write("pyvenv.cfg", "1")
	c.collect(Collected{Files: 2, Withheld: []Withheld{
		{Path: "bin/pip", Reason: `"pyvenv.cfg" marks an environment, whose programs you could run later`},
	}}, "bin/pip=1 a.csv=1 out/b.csv=1")
}

func TestANewModuleNeedsReplace(t *testing.T) {
	hiding := strings.Fields(`csv.py json.PYW re.pyc _csv.abi3.so ssl.cp312-win_amd64.pyd numpy/__init__.py sims/csv.py sims/numpy/__init__.pyc
		sims/__init__.py sims/run.py notes/pandas.py src/csv.py far/test_a.py far/a-1_test.py`)
	harmless := strings.Fields("fit-1.py a.ipynb sims/a.csv sims/out/a.py new/a.ipynb new/b.py new/c.py new/d/__init__.py other/a/__init__.py other/b.py Makefile")
	names := slices.Concat(hiding, harmless)
	for _, options := range []Options{{}, {Replace: true}, {Trusted: true}} {
		c := newCollector(t)
		for _, name := range []string{"sims/run.py", "notes/a.ipynb", "src/model/__init__.py"} {
			c.write(name, "mine")
		}
		c.f = open(t, t.TempDir(), results.Job{Name: "modules", Units: uint64(len(names))})
		putFiles(t, c.f, names...)
		got, err := Collect(c.f, c.target, options)
		must(t, err)
		for _, name := range names {
			want := options.Replace || options.Trusted && name != "sims/run.py" || slices.Contains(harmless, name)
			isOffered := slices.ContainsFunc(got.Withheld, func(w Withheld) bool { return w.Path == name && w.Replaceable })
			if arrived := contentOf(c.target, name) == "new"; arrived != want || isOffered == want {
				t.Errorf("%s with %+v: arrived is %t, offered is %t", name, options, arrived, isOffered)
			}
		}
	}
}

func TestAnEmptyFolderMakesNoEnvironment(t *testing.T) {
	c := newCollector(t)
	effects := jobs.Effects{EmptyFolders: []string{"out/refs/heads", "out/bin/python/a", "Meta/package.rds", "out/refs/tags"}}
	put(t, c.f, 0, results.Result{Status: ledger.Accepted, Outcome: record.Outcome{Stderr: []byte(jobs.EffectsLine(effects.Encode()))}})
	_, err := Collect(c.f, c.target, c.options)
	must(t, err)
	c.collect(Collected{Files: 2}, "out/a=1 lib/b=2")
	c.has("lib/ lib/b=2 out/ out/a=1 out/refs/ out/refs/tags/")

	c.write("out/refs/heads/main", "1")
	c.collect(Collected{Files: 1, Stale: []string{"out/a"}, Withheld: []Withheld{
		{Path: "out/a", Reason: `"out/refs/heads" marks an environment, whose programs you could run later`},
	}}, "out/a=2 lib/b=2")
}

func TestProtectedPaths(t *testing.T) {
	dir := t.TempDir()
	target, err := openTarget(dir, open(t, filepath.Join(dir, "results"), squares), nil, "")
	must(t, err)
	defer target.root.Close()
	target.windows = true
	for name, want := range map[string]bool{
		"a/.GIT/x": true, "a/.hg. ./x": true, "a/.svn": true, "a/GIT~1/x": true, "SSH~1/x": true, "a/RPROFI~1": true, "a/NODE_M~1/x": true,
		"a/VENV./x": true, "a/conftest.py. ": true, "a/\u200c.Rprofile": true, "a/HEAD": true, "results/units/000000/stdout": true,
		"results/job.json": true, "a/.gitignore": false, "a.git/x": false, "results/units.csv": false, "units/a": false,
	} {
		if reason := target.protection(name); (reason != "") != want {
			t.Errorf("%s: the reason is %q", name, reason)
		}
	}
}
