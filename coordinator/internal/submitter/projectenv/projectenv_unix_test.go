//go:build unix

package projectenv

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/jobs"
)

// newProject returns a folder with some files, in whose texts ROOT stands for that folder. Its bin is the only folder on PATH.
func newProject(t *testing.T, files map[string]string) string {
	root := t.TempDir()
	for name, text := range files {
		name = filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(strings.ReplaceAll(text, "ROOT", root)), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range strings.Fields("CONDA_PREFIX CONDA_DEFAULT_ENV CONDA_EXE PIXI_ENVIRONMENT_NAME") {
		t.Setenv(name, "")
	}
	t.Setenv("HOME", root)
	t.Setenv("PATH", root+"/bin")
	return root
}

// tool returns a program that answers only one command line.
func tool(arguments, answer string) string {
	return fmt.Sprintf("#!/bin/sh\n[ \"$*\" = '%s' ] || { echo \"unexpected: $*\" >&2; exit 2; }\necho '%s'", arguments, answer)
}

func uvSync(options, action, changes string) string {
	return tool("sync "+options+"--dry-run --inexact --offline --output-format=json",
		`{"sync": {"environment": {"path": "ROOT/.venv"}, "action": "`+action+`", "changes": [`+changes+`]}}`)
}

func TestFind(t *testing.T) {
	const (
		release = `{"name": "numpy", "version": "2.0", "action": "installed"}`
		project = `{"name": "rates", "version": "1", "action": "uninstalled"}, {"name": "rates", "action": "installed"}`
	)
	type files = map[string]string
	uv := calls.Environment{Tool: "uv", IsRun: true}
	pixi := tool("info --json", `{"project_info": {"manifest_path": "ROOT/pixi.toml"}, "environments_info": [
		{"name": "default", "prefix": "ROOT/absent", "tasks": ["fit"]}, {"name": "r", "prefix": "ROOT/envs/ml"}]}`)
	conda := tool("env list --json", `{"envs": ["ROOT/envs/ml", "ROOT/a/twin", "ROOT/b/twin", "ROOT/conda"]}`)
	for _, c := range []struct {
		name  string
		e     calls.Environment
		files files
		want  string // the environment, or a part of the error and its hint
	}{
		{"venv", calls.Environment{Name: "../.venv"}, nil, "/.venv"},
		{"venv at home", calls.Environment{Name: "~/.venv"}, nil, "/.venv"},
		{"missing venv", calls.Environment{Name: "v"}, nil, "run `python -m venv v`"},
		{"uv project", uv, files{"uv.lock": "", "bin/uv": uvSync("", "check", project)}, "/.venv"},
		{"uv would create", uv, files{"uv.lock": "", "bin/uv": uvSync("", "create", "")}, "run `uv sync`"},
		{"uv would install", calls.Environment{Tool: "uv", Options: "--extra=a\n-m\n"}, files{"bin/uv": uvSync("--extra=a ", "check", release)}, "run `uv sync --extra=a`"},
		{"uv without sync", calls.Environment{Tool: "uv", Options: "--no-sync\n"}, files{"uv.lock": "", "bin/uv": uvSync("", "check", release)}, "/.venv"},
		{"uv script", calls.Environment{Tool: "uv", Subject: "a.py"}, files{"bin/uv": uvSync("--script a.py ", "create", "")}, "run `uv sync --script a.py`"},
		{"uv fails", uv, files{"uv.lock": "", "bin/uv": tool("", "")}, "unexpected: sync"},
		{"new uv project", uv, files{"sub/pyproject.toml": ""}, "run `uv sync`"},
		{"uv without project", uv, files{"bin/uv": tool("python find --offline", "ROOT/.venv/bin/python")}, "/.venv"},
		{"uv without venv", uv, files{"bin/uv": tool("python find --offline", "/usr/bin/python3")}, "run `uv venv`"},
		{"pixi", calls.Environment{Tool: "pixi", Name: "r"}, files{"pixi.toml": "", "bin/pixi": pixi}, "/envs/ml"},
		{"missing pixi", calls.Environment{Tool: "pixi"}, files{"pixi.toml": "", "bin/pixi": pixi}, "run `pixi install -e default`"},
		{"pixi task", calls.Environment{Tool: "pixi", Subject: "fit"}, files{"bin/pixi": pixi}, "cannot run the task fit"},
		{"pixi variables", calls.Environment{Tool: "pixi", Name: "r"}, files{"pixi.toml": "[activation.env]", "bin/pixi": pixi}, "activation table"},
		{"conda", calls.Environment{Tool: "conda", Name: "ml"}, files{"bin/conda": conda}, "/envs/ml"},
		{"conda's base", calls.Environment{Tool: "conda", Name: "base"}, files{"bin/conda": conda, "conda/conda-meta/conda-1-0.json": "", "conda/pkgs/a": ""}, "/conda"},
		{"conda's folder", calls.Environment{Tool: "conda", Name: "../envs/ml"}, nil, "/envs/ml"},
		{"missing conda", calls.Environment{Tool: "conda", Name: "x"}, files{"bin/conda": conda}, "run `conda env create -n x`"},
		{"ambiguous conda", calls.Environment{Tool: "conda", Name: "twin"}, files{"bin/conda": conda}, "may mean"},
		{"conda variables", calls.Environment{Tool: "conda", Name: "ml"}, files{"bin/conda": conda, "envs/ml/conda-meta/state": `{"env_vars": {"A": "1"}}`}, "--env NAME"},
		{"own activation script", calls.Environment{Tool: "conda", Name: "../envs/ml"}, files{"envs/ml/etc/conda/activate.d/own.sh": ""}, "--env NAME"},
		{"a package's activation script", calls.Environment{Tool: "conda", Name: "../envs/ml"}, files{
			"envs/ml/etc/conda/activate.d/gdal.sh": "", "envs/ml/conda-meta/gdal-3-0.json": `{"files": ["etc/conda/activate.d/gdal.sh"]}`,
		}, "/envs/ml"},
	} {
		all := files{".venv/pyvenv.cfg": "", "envs/ml/conda-meta/history": "", "sub/a.py": ""}
		maps.Copy(all, c.files)
		root := newProject(t, all)
		got, err := Find(t.Context(), c.e, root+"/sub")
		if err == nil && got != root+c.want || err != nil && (c.want[0] == '/' || !strings.Contains(err.Error()+jobs.HintOf(err), c.want)) {
			t.Errorf("%s: got %q, %v (%s)", c.name, got, err, jobs.HintOf(err))
		}
	}
}

func TestPythonVersion(t *testing.T) {
	root := newProject(t, map[string]string{
		".venv/pyvenv.cfg": "home = /opt/3.1\nversion_info = 3.9.2", "pinned/.python-version": "# ours\ncpython@3.10.4", "named/.python-version": "system",
		"venv/pyvenv.cfg": "version = 3.11.7", "conda/conda-meta/python-3.12.1-0.json": "",
	})
	t.Setenv("HOME", t.TempDir())
	for _, c := range []struct{ prefix, dir, want string }{
		{"", "", "3.9"}, {"", "/pinned/sub", "3.10"}, {"", "/named", "3.9"}, {root + "/venv", "/pinned", "3.11"}, {root + "/conda", "/pinned", "3.12"},
	} {
		if got, err := PythonVersion(c.prefix, root+c.dir); got != c.want || err != nil {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}

func TestAHomeFolderPinsNoProject(t *testing.T) {
	home := newProject(t, map[string]string{".python-version": "3.9", "study/fit.py": ""})
	t.Setenv("HOME", home)
	if got, err := PythonVersion("", home+"/study"); got != "" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestUVWithAFileOfVariablesIsRefused(t *testing.T) {
	t.Setenv("UV_ENV_FILE", ".env")
	if _, err := Find(t.Context(), calls.Environment{Tool: "uv", IsRun: true}, t.TempDir()); !strings.Contains(jobs.HintOf(err), "unset UV_ENV_FILE") {
		t.Errorf("got %v", err)
	}
}
