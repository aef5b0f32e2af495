package software

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/jobfile/jobfiletest"
	"idlegrid/jobs"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/testenv"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){
		"micromamba": fakeMicromamba,
		"ffmpeg":     func() { fmt.Println("ffmpeg version 5.1.6-0+deb12u1") },
	})
}

// channel lists the versions of each package, newest first. It has any version of Python.
var channel = map[string]string{
	"ffmpeg": "9.0 5.1.2", "gromacs": "2026.3", "r-base": "4.5.1 4.2.2", "r-yaml": "2.4 2.3.7", "r-mass": "7.3_60", "r-ours": "1.0", "r-unused": "1.0",
	"runner": "2.0 1.0", "kernel": "2.0 1.0", "numpy": "2.0 1.0", "office": "1.0", "pip": "1.0",
	"r-data.table": "1.0", "r-bit64": "1.0", "ipykernel": "1.0", "papermill": "1.0", "rates": "1.0",
}

func fakeMicromamba() {
	var solved []map[string]any
	for _, spec := range slices.DeleteFunc(os.Args[2:], func(arg string) bool { return arg[0] == '-' }) {
		name, wanted, _ := strings.Cut(strings.NewReplacer("==", "=", " ", "").Replace(spec), "=")
		channel["python"] = wanted
		versions := strings.Fields(channel[name])
		i := slices.IndexFunc(versions, func(v string) bool { return wanted == "" || strings.HasPrefix(v+".", wanted+".") })
		if i < 0 {
			fmt.Fprintf(os.Stderr, "Could not solve for environment specs\n└─ %s does not exist", spec)
			os.Exit(1)
		}
		solved = append(solved, map[string]any{
			"name": name, "version": versions[i], "fn": name + ".conda", "url": "https://conda.anaconda.org/conda-forge/noarch/" + name + ".conda",
			"size": 1, "sha256": jobs.DigestOf(nil).String(), "depends": []string{"python"},
		})
	}
	json.NewEncoder(os.Stdout).Encode(map[string]any{"actions": map[string]any{"LINK": solved}})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func put(t *testing.T, name, text string) {
	must(t, os.MkdirAll(filepath.Dir(name), 0o700))
	must(t, os.WriteFile(name, []byte(text), 0o700))
}

// atDesk changes to a project. The user has some tools, a conda environment in ../conda, and R packages in ../library.
func atDesk(t *testing.T) {
	if jobs.Platform() != environment.DefaultPlatform {
		t.Skip("environments stay at home on Arm")
	}
	home := t.TempDir()
	t.Chdir(home)
	t.Setenv("XDG_CACHE_HOME", home)
	t.Setenv("PYTHONPATH", "")
	t.Setenv("PATH", home+"/venv/bin:"+home+"/conda/bin:"+home+"/bin:"+filepath.SplitList(os.Getenv("PATH"))[0])
	for _, name := range []string{"runner", "kernel", "numpy", "xz"} {
		put(t, "conda/bin/"+name, "")
		put(t, "conda/conda-meta/"+name+"-1.0-0.json", `{"channel": "conda-forge", "depends": ["numpy", "xz"], "files": ["bin/`+name+`"]}`)
	}
	put(t, "bin/gmx", "#!/bin/sh\n# wraps gmx")
	put(t, "bin/pandoc", "#!/bin/sh\n# wraps pandoc")
	put(t, "bin/Rscript", "#!/bin/sh\n# Rscript\nprintf '<idlegrid>\\n4.2.2\\nlinux\\n\\n\\n\\n\\n"+home+"/library\\n</idlegrid>'")
	for name, fields := range map[string]string{"yaml": "2.3.7", "bit64": "1.0", "MASS": "7.3-58", "ours": "1.0\nRemoteType: github"} {
		put(t, "library/"+name+"/DESCRIPTION", rDescription(name, fields))
	}
	must(t, os.Mkdir("project", 0o700))
	t.Chdir("project")
	put(t, "fit.R", `library(yaml); source("lib.R"); if (FALSE) unused::f()`)
	put(t, "lib.R", `MASS::rlm; stats::lm`)
	put(t, "fit.py", "import numpy")
}

// rDescription returns the DESCRIPTION of a package from CRAN. fields starts with its version.
func rDescription(name, fields string) string {
	return "Package: " + name + "\nRepository: CRAN\nVersion: " + fields
}

// addVenv adds a venv with numpy, whose entry point is f2py.
func addVenv(t *testing.T) {
	const create = "import sys, venv; assert sys.version_info >= (3, 11); venv.create('../venv', symlinks=True)"
	if err := exec.CommandContext(t.Context(), "/usr/bin/python3", "-c", create).Run(); err != nil {
		testenv.Missing(t, "/usr/bin/python3 in version 3.11 or later: %v", err)
	}
	site, err := filepath.Glob("../venv/lib/*/site-packages")
	must(t, err)
	for name, text := range map[string]string{
		"../numpy.py": "", "RECORD": "numpy.py,,", "METADATA": "Name: numpy\nVersion: 1.0", "entry_points.txt": "[console_scripts]\nf2py = numpy:main",
	} {
		put(t, filepath.Join(site[0], "numpy-1.0.dist-info", name), text)
	}
	put(t, "../venv/bin/f2py", "")
	put(t, "../venv/bin/stray", "")
}

func load(t *testing.T, command, packages string) *jobfile.Spec {
	text := fmt.Sprintf("name: a\nunits: 1\ncommand: [sh, -c, %q]\n", command)
	if packages != "" {
		text += "packages: [" + packages + "]"
	}
	spec, err := jobfiletest.Read(text, ".")
	must(t, err)
	must(t, spec.ResolvePackages(t.Context(), environment.Options{}))
	return spec
}
