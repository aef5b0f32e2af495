package draft

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/jobs"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/testenv"
	"idlegrid/jobs/tools"
)

const (
	// fakeUV records that it has run.
	fakeUV = `#!/bin/sh
: >"ROOT/uv-ran"
echo '{"sync": {"action": "check", "environment": {"path": "ROOT/project/.venv"}}}'`
	fakeSolver = `#!/bin/sh
echo '{"actions": {"LINK": [{"name": "python", "version": "3.11.0", "fn": "python.conda", "size": 1,
	"url": "https://conda.anaconda.org/conda-forge/noarch/python.conda", "sha256": "DIGEST"}]}}'`
)

// inSrcLayout changes to a project whose .venv has an editable install of src/rates. It returns the folder above, which has the tools.
func inSrcLayout(t *testing.T) (root string) {
	if jobs.Platform() != environment.DefaultPlatform {
		t.Skip("environments stay at home on Arm")
	}
	root = t.TempDir()
	const create = "import sys, venv; assert sys.version_info >= (3, 11); venv.create(sys.argv[1], symlinks=True)"
	if err := exec.CommandContext(t.Context(), "/usr/bin/python3", "-c", create, root+"/project/.venv").Run(); err != nil {
		testenv.Missing(t, "/usr/bin/python3 in version 3.11 or later: %v", err)
	}
	t.Chdir(root + "/project")
	site, err := filepath.Glob(".venv/lib/*/site-packages")
	if err != nil {
		t.Fatal(err)
	}
	info := site[0] + "/rates-0.1.dist-info/"
	putFiles(t, root, map[string]string{
		"once.py": "import rates", "src/rates/__init__.py": "RATE = 3", "pyproject.toml": "[project]\ndependencies = ['pyyaml']", "uv.lock": "",
		site[0] + "/rates.pth": "ROOT/project/src", info + "METADATA": "Name: rates\nVersion: 0.1", info + "RECORD": "rates.pth,,",
		info + "direct_url.json": `{"url": "file://ROOT/project", "dir_info": {"editable": true}}`,
		"../bin/uv":              fakeUV, "../bin/micromamba": fakeSolver,
		"../old/pyvenv.cfg": "version = 3.9.1", "../old/bin/python": "#!/bin/sh\necho too old >&2; exit 1", "../old/bin/python3": "",
		"../conda/conda-meta/conda-1-0.json": "", "../conda/pkgs/a": "", "../conda/bin/python": "",
	})
	t.Setenv("XDG_CACHE_HOME", root)
	t.Setenv("PYTHONPATH", "")
	return root
}

func putFiles(t *testing.T, root string, files map[string]string) {
	for name, text := range files {
		text = strings.NewReplacer("ROOT", root, "DIGEST", jobs.DigestOf(nil).String()).Replace(text)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o700)); err != nil {
			t.Fatal(err)
		}
	}
}

// packagesOf prepares a job, and describes its packages, warnings and error.
func packagesOf(t *testing.T, source Source) (_ *Draft, description string) {
	var warnings []string
	d, err := Prepare(t.Context(), source, Options{
		Purpose: Check, Folder: FolderOptions{Send: new(false)},
		CountPrograms: func(string, []string) (map[string]tools.Count, error) { return nil, nil },
		Notify: func(n notice.Notice) {
			if n.Kind == notice.Warning {
				warnings = append(warnings, n.String())
			}
		},
	})
	if err != nil {
		return nil, err.Error()
	}
	request, _ := d.Spec.Packages()
	names := slices.Concat(request.Packages, request.Pip)
	for _, wheel := range request.Wheels {
		names = append(names, path.Base(wheel))
	}
	return d, strings.Join(append(names, warnings...), " ")
}

func TestInstalledEnvironmentWins(t *testing.T) {
	const ownPackage = `^python=3\.\d+ rates-0.1-py3-none-any.whl$`
	for _, c := range []struct{ command, active, named, want string }{
		{"uv run python once.py", "", "", ownPackage},
		{". ../old/bin/activate; uv run once.py", "old", "", ownPackage},
		{". .venv/bin/activate; python once.py", "old", "", ownPackage},
		{"python once.py", "project/.venv", "", ownPackage},
		{"python once.py", "", "", `^python=3.10 pyyaml$`},
		{"python once.py", "conda", "", `^python=3.10 pyyaml$`},
		{"python once.py", "old", "", `^python=3.9 pyyaml$`},
		{"python once.py; $OTHER", "project/.venv", "", `^python=3.1[1-9] pyyaml$`},
		{"uv run once.py", "old", "pyproject.toml", `^python=3.9 pyyaml$`},
		{". v/bin/activate; python once.py", "", "", "(?s)environment is missing.*python -m venv v"},
		{". .venv/bin/activate; . ../old/bin/activate; python once.py", "", "", "only one environment"},
		{"uv run --with rich once.py", "", "", "cannot honour uv run --with"},
	} {
		t.Run(c.command, func(t *testing.T) {
			root := inSrcLayout(t)
			putFiles(t, root, map[string]string{".python-version": "3.10"})
			t.Setenv("PATH", filepath.Join(root, c.active, "bin")+":"+root+"/bin")
			line := &Line{PackagesDir: ".packages", Definition: jobfile.Definition{
				Name: "a", Command: []string{"bash", "-c", c.command}, Packages: jobfile.PackageList{Environment: c.named},
				Units: jobfile.UnitDefinition{Parameters: []manifest.Column{{Name: "n", Values: []string{"1"}}}},
			}}
			if _, got := packagesOf(t, Source{Line: line}); !regexp.MustCompile(c.want).MatchString(got) {
				t.Errorf("with %q active: got %s, want %s", c.active, got, c.want)
			}
		})
	}
}

func TestJobFileNeverAsksATool(t *testing.T) {
	for _, c := range []struct{ keys, active, want string }{
		{"environment: active", "project/.venv", `^python=3\.\d+ rates-0.1-py3-none-any.whl$`},
		{"environment: active", "", "no active environment"},
		{"environment: active\npackages: [numpy]", "", "cannot be active together"},
		{"environment: pyproject.toml", "old", `^python=3.1[1-9] pyyaml$`},
		{"environment: pyproject.toml\npackages: [python=3.8]", "", `^python=3.8 pyyaml$`},
		{"", "", "but has no packages"},
	} {
		t.Run(c.keys, func(t *testing.T) {
			root := inSrcLayout(t)
			putFiles(t, root, map[string]string{"job.yaml": "name: a\nunits: 1\ncommand: uv run once.py\n" + c.keys})
			t.Setenv("PATH", filepath.Join(root, c.active, "bin")+":"+root+"/bin")
			if _, got := packagesOf(t, Source{Path: "job.yaml"}); !regexp.MustCompile(c.want).MatchString(got) {
				t.Errorf("got %s, want %s", got, c.want)
			}
			if _, err := os.Stat(root + "/uv-ran"); err == nil {
				t.Error("uv has run")
			}
		})
	}
}

func TestWrappersOnThePCs(t *testing.T) {
	root := inSrcLayout(t)
	t.Setenv("PATH", root+"/project/.venv/bin:"+root+"/bin")
	for _, c := range []struct{ keys, want string }{
		{"command: python once.py", "[python once.py] false"},
		{"command: bash -c '. .venv/bin/activate; python once.py'", "[bash -c . .venv/bin/activate; python once.py] false"},
		{"command: uv run --frozen once.py", "[uv run --frozen once.py] true"},
		{"command: uv run --frozen once.py\nplatforms: [linux-64, win-64]", "[python once.py] true"},
	} {
		putFiles(t, root, map[string]string{"job.yaml": "name: a\nunits: 1\nenvironment: active\n" + c.keys})
		d, description := packagesOf(t, Source{Path: "job.yaml"})
		if d == nil {
			t.Fatal(description)
		}
		build, err := d.Spec.Build(jobs.KeyID{1}, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		hasStandIn := slices.ContainsFunc(build.Inputs, func(in manifest.Input) bool { return strings.HasPrefix(path.Base(in.Path), "idlegrid-") })
		if got := fmt.Sprint(build.Manifest.Args, hasStandIn); got != c.want {
			t.Errorf("%s: got %s", c.keys, got)
		}
	}
}
