package imports

import (
	"slices"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/draft/calls"
)

func project(files map[string]string) Project {
	return Project{
		IsFile: func(name string) bool { _, ok := files[name]; return ok },
		Read:   func(name string) []byte { return []byte(files[name]) },
	}
}

// loadedBy returns the files that a command or script loads, without that script.
func loadedBy(files map[string]string, command, script string) []string {
	list := append([]calls.Call{{Script: script}}, calls.Read(command, 0).Calls...)
	return slices.DeleteFunc(project(files).LoadedBy(list...), func(name string) bool { return name == script })
}

func TestLoadedBy(t *testing.T) {
	for name, c := range map[string]struct{ command, script, source, want string }{
		"plain":             {"", "fit.py", "import os, a as x, b", "a.py b.py"},
		"indirect, a cycle": {"", "fit.py", "from loop import f", "a.py loop.py"},
		"in a function":     {"", "fit.py", "def f():\n\timport a\ntry: import b\nexcept: pass", "a.py b.py"},
		"Windows":           {"", "fit.py", "\uFEFFimport a\r\nimport os, \\\r\n b\r\n", "a.py b.py"},
		"text and comments": {"", "fit.py", "'''\nimport a\n'''\nx = ': import a' # ; import a\nimported = 1\nimport b", "b.py"},
		"a package":         {"", "fit.py", "import pkg.run", "pkg/__init__.py pkg/run.py pkg/sub/deep.py pkg/util.py"},
		"parentheses":       {"", "fit.py", "from pkg import (\n  thing,  # why\n  util,\n)", "pkg/__init__.py pkg/util.py"},
		"beside the script": {"", "src/fit.py", "import a, lib", "src/lib.py"},
		"sys.path":          {"", "fit.py", "sys.path.insert(0, 'src')\nimport lib", "src/lib.py"},
		"the parent folder": {"", "src/fit.py", "sys.path.append(str(Path(__file__).parent.parent))\nimport a", "a.py"},
		"a shebang":         {"", "fit", "#!/usr/bin/env python3\nimport a", "a.py"},
		"another language":  {"", "fit.jl", "import a", ""},
		"a module":          {"python -u -m pkg.util", "", "", "pkg/__init__.py pkg/util.py"},
		"PYTHONPATH":        {`export PYTHONPATH=$PWD/src:$PYTHONPATH; python -m lib`, "", "", "src/lib.py"},
		"a main module":     {"python3 -m pkg", "", "", "b.py pkg/__init__.py pkg/__main__.py"},
		"the script's -m":   {"python fit.py -m a", "fit.py", "", ""},
		"R":                 {"", "fit.R", "source('R/a.R')\n# source('b.R')\nsource(\"missing.R\")", "R/a.R R/c.R"},
		"R with file.path":  {"", "fit.R", `source(file.path("R", 'c.R')); source(file.path("b.R", x))`, "R/c.R"},
		"R with here":       {"", "fit.R", `source(here::here("R","c.R")); source(here("b.R"), echo = TRUE)`, "R/c.R b.R"},
		"R with -e":         {`Rscript -e 'source("b.R")'`, "", "", "b.R"},
		"another folder":    {`cd src; python -m lib; python -c 'import a'; cd ../R; R -e 'source("c.R")'`, "", "", "R/c.R src/lib.py"},
	} {
		files := map[string]string{
			"a.py": "", "b.py": "", "loop.py": "import fit, loop, a", "src/lib.py": "", "pkg/__init__.py": "", "pkg/__main__.py": "import b",
			"pkg/run.py": "from .sub.deep import x", "pkg/sub/deep.py": "from .. import util", "pkg/util.py": "",
			"R/a.R": `source(file = "c.R", chdir = TRUE)`, "R/c.R": "", "b.R": "", c.script: c.source,
		}
		if got := strings.Join(loadedBy(files, c.command, c.script), " "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestEachFileIsReadOnce(t *testing.T) {
	p, reads := project(map[string]string{"fit.py": "", "a.py": ""}), 0
	p.Read = func(string) []byte { reads++; return []byte("import a") }
	if got := p.LoadedBy(calls.Call{Script: "fit.py", Dir: "1"}, calls.Call{Script: "fit.py", Dir: "2"}); len(got) != 2 || reads != 2 {
		t.Errorf("%d reads for %q", reads, got)
	}
}

func FuzzLoadedBy(f *testing.F) {
	f.Add("from . import (a,\n b)\nsource('a.py')\nsys.path.append('x')")
	f.Fuzz(func(t *testing.T, source string) {
		files := map[string]string{"fit.py": source, "fit.R": source, "a.py": source}
		for _, script := range []string{"fit.py", "fit.R"} {
			for _, name := range loadedBy(files, "", script) {
				if _, exists := files[name]; !exists {
					t.Errorf("found %q", name)
				}
			}
		}
	})
}
