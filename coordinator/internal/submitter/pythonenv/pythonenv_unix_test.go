//go:build unix

package pythonenv

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/testenv"
)

// mustNotRun is the start of every module in these tests.
const mustNotRun = "raise SystemExit('the module ran')\n"

func put(t *testing.T, name, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// activateVenv makes a venv with some packages the only folder on PATH, and changes to a project. Its folder "source" is
// an editable install.
func activateVenv(t *testing.T) {
	dir := t.TempDir()
	const create = "import sys, venv; assert sys.version_info >= (3, 11); venv.create(sys.argv[1], symlinks=True); print(*sys.version_info[:2], sep='.')"
	version, err := exec.CommandContext(t.Context(), "/usr/bin/python3", "-c", create, dir).Output()
	if err != nil {
		testenv.Missing(t, "/usr/bin/python3 in version 3.11 or later: %v", err)
	}
	site, source := filepath.Join(dir, "lib", "python"+strings.TrimSpace(string(version)), "site-packages"), t.TempDir()
	for _, p := range []struct{ name, files, requires, origin string }{
		{name: "public", files: "public.py"},
		{name: "ipykernel", files: "ipykernel.py"},
		{name: "plugin", files: "plugin.py"},
		{name: "pandas", files: "pandas.py"},
		{name: "openpyxl", files: "openpyxl.py"},
		{name: "ours", files: "ours/__init__.py ours/rates.csv", requires: "public @ https://user:password@example.com/public.zip"},
		{name: "ours_compiled", files: "ours_compiled/__init__.py ours_compiled/fast.so"},
		{name: "ours_undeclared", files: "undeclared.py"},
		{name: "built", files: "built.py", requires: "draft", origin: `{"url": "file:///built", "dir_info": {"editable": false}}`},
		{name: "draft", origin: `{"url": "file://` + source + `", "dir_info": {"editable": true}}`},
	} {
		info, record := filepath.Join(site, p.name+"-1.0.dist-info"), ""
		for name := range strings.FieldsSeq(p.files) {
			put(t, filepath.Join(site, name), mustNotRun)
			record += name + ",,\n"
		}
		put(t, info+"/RECORD", record)
		put(t, info+"/direct_url.json", p.origin)
		put(t, info+"/METADATA", strings.TrimSuffix("Metadata-Version: 2.1\nName: "+p.name+"\nVersion: 1.0\nRequires-Dist: "+p.requires, "Requires-Dist: "))
	}
	put(t, site+"/public-1.0.dist-info/entry_points.txt", "[console_scripts]\ntool = public:main")
	put(t, site+"/public-1.0.dist-info/INSTALLER", "pip\n")
	put(t, site+"/plugin-1.0.dist-info/entry_points.txt", "[public.readers]\na = plugin\n[publicity]\nb = ours")
	put(t, site+"/undeclared.py", mustNotRun+"import ours")
	put(t, site+"/draft.pth", source+"\nimport sys; print('start-up text', end='')\n")
	for _, name := range []string{"draft/__init__.py", "draft/table.csv", "draft/.env", "draft/venv/pyvenv.cfg", "notes.txt", "loose.py"} {
		put(t, filepath.Join(source, name), mustNotRun+"import public")
	}
	t.Setenv("PATH", filepath.Join(dir, "bin"))
	t.Setenv("PYTHONPATH", "")
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Chdir(t.TempDir())
	if err := errors.Join(os.Symlink(source, "source"), os.Symlink("../notes.txt", "source/draft/link.txt")); err != nil {
		t.Fatal(err)
	}
}

// refuseOurs stands for conda-forge.
func refuseOurs(c *Choice) (*refusal, error) {
	for _, pin := range c.Pins {
		if name, _, _ := strings.Cut(pin, "=="); strings.HasPrefix(name, "ours") {
			return &refusal{name, "no channel has " + name}, nil
		}
	}
	return nil, nil
}

func TestDiscovery(t *testing.T) {
	activateVenv(t)
	put(t, "lib.py", mustNotRun+"if __name__ == '__main__':\n  import pandas")
	put(t, "csv.py", mustNotRun)
	put(t, "sub/public.py", mustNotRun)
	withImport := func(file string) Sources { return Sources{Scripts: []string{"main.py"}, Imports: []string{file}} }
	script := withImport("lib.py")
	for _, c := range []struct {
		sources          Sources
		code, want, note string
	}{
		{script, "import csv, json, lib, not_installed", "[]", ""},
		{script, "if __name__ == '__main__':\n  from public import f", "[public==1.0]", ""},
		{script, "if TYPE_CHECKING:\n  import public\nfrom . import ours", "[]", ""},
		{script, "if typing.TYPE_CHECKING:\n  import ours\nelse:\n  import public", "[public==1.0]", ""},
		{script, "if x" + strings.Repeat("+x", 600) + strings.Repeat(": pass\nelif x", 400) + ": import public", "[public==1.0]", ""},
		{script, "import pandas as pd", "[pandas==1.0]", ""},
		{script, "import pandas as pd; pd.read_excel(f)", "[openpyxl==1.0 pandas==1.0]", ""},
		{script, "import ours", "[public==1.0][ours/__init__.py ours/rates.csv]", "your copy of ours, because conda-forge lacks it"},
		{script, "import draft", "[public==1.0][draft/__init__.py draft/table.csv]", "the links in the package draft"},
		{script, "import built", "[public==1.0][built.py][draft/__init__.py draft/table.csv]", "not installed from a package index"},
		{script, "import undeclared", "[public==1.0][ours/__init__.py ours/rates.csv][undeclared.py]", "your copy of ours,"},
		{script, "importlib.import_module('public'); print('pandas')", "[public==1.0]", ""},
		{withImport("source/draft/__init__.py"), "sys.path.append('source'); import draft", "[public==1.0]", "such as source/draft/table.csv"},
		{withImport("sub/public.py"), "sys.path.insert(0, 'sub'); import public", "[]", ""},
		{withImport("sub/public.py"), "sys.path.insert(0, '.'); import sub.public, public", "[public==1.0]", ""},
		{script, "import loose", "[public==1.0]", "risk: the units will not have the module loose"},
		{script, "import ours_compiled", "no channel has ours-compiled", ""},
		{script, "def (", "main.py, line 2: invalid syntax", ""},
		{Sources{Scripts: []string{"sub/main.py"}}, "import public", "[]", ""},
		{Sources{Modules: []string{"lib", "public"}, Imports: script.Imports}, "", "[pandas==1.0 public==1.0]", ""},
		{Sources{Code: []string{"import public"}}, "", "[public==1.0]", ""},
		{Sources{Modules: []string{"lib", "public"}}, "", "[public==1.0]", "cannot follow the module lib"},
		{Sources{Modules: []string{"x", "public"}}, "", "[public==1.0]", "cannot follow the module x"},
		{Sources{Code: []string{"import sys, os.path, elsewhere"}}, "", "[]", "cannot follow the module elsewhere"},
		{Sources{Code: []string{"f(0.x)", "import public", "("}}, "", "[public==1.0]", "the imports of -c 'f(0.x)' and 1 more"},
	} {
		put(t, "main.py", mustNotRun+c.code)
		put(t, "sub/main.py", mustNotRun+c.code)
		choice, notes, err := Active("python").discover(t.Context(), c.sources, refuseOurs)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(choice.Pins)
			for _, w := range choice.Wheels {
				got += fmt.Sprint(slices.Sorted(maps.Keys(w.Files)))
			}
		}
		if got != c.want || !strings.Contains(fmt.Sprint(notes), c.note) || c.note == "" && len(notes) > 0 {
			t.Errorf("%+v with %q\ngot  %s, %q\nwant %s, %q", c.sources, c.code, got, notes, c.want, c.note)
		}
	}
}

func TestEntryPointWithANotebook(t *testing.T) {
	activateVenv(t)
	e := Providing(filepath.Join(Active("python").Dir, "bin", "tool"))
	for source, want := range map[string]string{
		`["%matplotlib inline\n", "x = !ls\n", "import pandas as p; p.read_excel(x)"]`: "openpyxl==1.0 pandas==1.0 ",
		`"%load_ext pandas"`: "pandas==1.0 ", `"len?\nimport pandas"`: "pandas==1.0 ", `"print('import pandas')"`: "", `[1`: "",
	} {
		put(t, "job/a.ipynb", `{"cells": [{"cell_type": "markdown", "source": "import ours"}, {"cell_type": "code", "source": `+source+`}]}`)
		choice, notes, err := e.discover(t.Context(), Sources{Dir: "job", Programs: []string{"tool", "other"}, Notebooks: []string{"a.ipynb"}}, refuseOurs)
		if err != nil || fmt.Sprint(choice.Pins, choice.Programs) != "[ipykernel==1.0 "+want+"plugin==1.0 public==1.0] [tool]" || (len(notes) > 0) != (source == "[1") {
			t.Errorf("%s: %+v, %q, %v", source, choice, notes, err)
		}
	}
	if all, err := e.Installed(); err != nil || !slices.Contains(all, Distribution{"public", "1.0", true, false}) || !slices.Contains(all, Distribution{"ours", "1.0", false, false}) {
		t.Errorf("installed: %v, %v", all, err)
	}
	if Providing("/usr/bin/sort") != nil {
		t.Error("a program of the system has an environment")
	}
}

func TestWheelsAreReproducibleAndHaveNoLogins(t *testing.T) {
	activateVenv(t)
	choice, _, err := Active("python").discover(t.Context(), Sources{Modules: []string{"ours"}}, refuseOurs)
	if err != nil {
		t.Fatal(err)
	}
	if err := choice.Write("packages", &undo.Backups{}); err != nil {
		t.Fatal(err)
	}
	archive, err := zip.OpenReader("packages/ours-1.0-py3-none-any.whl")
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	for _, f := range archive.File {
		if data, err := fs.ReadFile(archive, f.Name); err != nil || bytes.Contains(data, []byte("password")) || f.Modified.Year() != 1980 {
			t.Errorf("%s of %s: %q, %v", f.Name, f.Modified, data, err)
		}
	}
}

func TestOversizedPackageIsRefused(t *testing.T) {
	activateVenv(t)
	if err := os.Truncate("source/draft/table.csv", 501<<20); err != nil { // The file is sparse.
		t.Fatal(err)
	}
	_, _, err := Active("python").discover(t.Context(), Sources{Modules: []string{"draft"}}, refuseOurs)
	if !strings.Contains(fmt.Sprint(err), "draft has more than 500 MiB") {
		t.Errorf("got %v", err)
	}
}

func TestDiscoveryDoesNotWaitForAChildOfPython(t *testing.T) {
	activateVenv(t)
	put(t, "startup/sitecustomize.py", `import os, time
if os.fork() == 0:
    while os.path.exists(__file__):  # until the test removes its folder
        time.sleep(0.1)
    os._exit(0)
open("forked", "w").close()
`)
	t.Setenv("PYTHONPATH", "startup")
	choice, _, err := Active("python").discover(t.Context(), Sources{Modules: []string{"public"}}, refuseOurs)
	if err != nil || !slices.Equal(choice.Pins, []string{"public==1.0"}) {
		t.Errorf("got %+v, %v", choice, err)
	}
	if _, err := os.Stat("forked"); err != nil {
		t.Errorf("Python started no child: %v", err)
	}
}

func TestChooseWithoutMicromamba(t *testing.T) {
	activateVenv(t)
	o := Options{Platform: "linux-64", Notify: notice.AsText(func(string) {})}
	for _, module := range []string{"json", "public"} { // The standard library needs the environment's version of Python.
		if _, err := Active("python3").Choose(t.Context(), Sources{Modules: []string{module}}, o); !strings.Contains(fmt.Sprint(err), "micromamba is needed") {
			t.Errorf("for %s: %v", module, err)
		}
	}
	if t.Setenv("PATH", "/usr/bin"); Active("python3") != nil {
		t.Error("the system's Python counts as an environment")
	}
}
