package environment

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"idlegrid/jobs"
	"idlegrid/jobs/environment/internal/pypi"
)

// Variables that configure the fake.
const (
	fakeVersion = "FAKE_MICROMAMBA_VERSION"
	fakeLogin   = "FAKE_MICROMAMBA_LOGIN"  // "valid" or "tampered"; otherwise downloads are refused
	fakeGlitch  = "FAKE_MICROMAMBA_GLITCH" // a file; a solution lacks a hash if it exists, and deletes it
)

// userPath is PATH without the fake.
var userPath = os.Getenv("PATH")

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"micromamba": fakeMicromamba})
}

// fakeChannel lists versions, newest first. legacy needs Python 3.11 and Linux.
var fakeChannel = map[string][]string{
	"python": {"3.12.4", "3.11.9"}, "pip": {"24.0"}, "numpy": {"2.1.0", "1.26.4"}, "graphviz": {"12.0"}, "python-graphviz": {"0.20"},
	"zope.event": {"0.18"}, "legacy": {"1.0"}, "geo": {"2.0"}, "geo-py": {"3.0", "2.0"}, "ninja": {"1.0"},
	"r-base": {"4.4"}, "r-doparallel": {"1.0"}, "r-geo": {"1.0"}, "bioconductor-deseq2": {"1.0"},
}

// fakePrograms are the packages that do not depend on Python.
var fakePrograms = []string{"python", "graphviz", "geo", "ninja"}

// fakeMicromamba solves against fakeChannel, which has no build called win_0. The content of each package is its file name.
func fakeMicromamba() {
	has := func(arg string) bool { return slices.Contains(os.Args, arg) }
	if has("--version") {
		fmt.Println(cmp.Or(os.Getenv(fakeVersion), "2.9.0"))
		return
	}
	var channel string
	var specs []string
	for _, arg := range os.Args[2:] {
		if value, ok := strings.CutPrefix(arg, "--channel="); ok {
			channel = value
		} else if !strings.HasPrefix(arg, "--") {
			specs = append(specs, arg)
		}
	}
	switch {
	case has("offline"):
		fakeFailure("Download error " + channel)
	case has("--download-only"):
		fakeDownload(channel, specs)
		return
	case specNamed(specs, "legacy") != "":
		specs = append(specs, "python=3.11")
	case specNamed(specs, "pip") != "":
		specs = append(specs, "python")
	}
	var output solverOutput
	for _, spec := range specs {
		name := specName(spec)
		i := slices.IndexFunc(fakeChannel[name], func(version string) bool {
			return !slices.ContainsFunc(specs, func(s string) bool { return specName(s) == name && !fakeAllows(s, version) })
		})
		if i < 0 || name == "legacy" && has("--platform=win-64") || os.Getenv("CONDA_OVERRIDE_GLIBC") != "2.28" {
			fakeConflict(name, has("--json"))
		}
		if version := fakeChannel[name][i]; !slices.ContainsFunc(output.Actions.Link, func(p solvedPackage) bool { return p.Name == name }) {
			file := name + "-" + version + "-0.conda"
			p := solvedPackage{lockedPackage: lockedPackage{
				Name: name, Version: version, File: file, URL: channel + "/" + file, SHA256: jobs.DigestOf([]byte(file)).String(), Size: int64(len(file)),
			}}
			if !slices.Contains(fakePrograms, name) {
				p.Depends = []string{"python >=3.9"}
			}
			output.Actions.Link = slices.Insert(output.Actions.Link, 0, p)
		}
	}
	if err := os.Remove(os.Getenv(fakeGlitch)); !os.IsNotExist(err) {
		output.Actions.Link[0].SHA256 = ""
	}
	json.NewEncoder(os.Stdout).Encode(output)
}

func fakeAllows(spec, version string) bool {
	if m := exportedSpec().FindStringSubmatch(spec); m != nil {
		return m[3] != "win_0" && strings.HasPrefix(version+".", m[2]+".")
	}
	r, err := pypi.Parse(spec)
	return err == nil && r.Allows(version)
}

// fakeConflict reports a missing package as the real versions do.
func fakeConflict(name string, asJSON bool) {
	const heading = "libmamba Could not solve for environment specs\n"
	missing := "└─ " + name + " =* * does not exist"
	switch {
	case !asJSON:
		fakeFailure("error    " + heading + missing + "\ncritical " + heading)
	case os.Getenv(fakeVersion) == "2.0.5":
		fmt.Print(`{"solver_problems": ["unsupported request"]}`)
		fakeFailure("critical " + heading)
	}
	fmt.Printf(`{"solver_problems": ["unsupported request"], "log_history": [{"level": "error",
		"message": "├─ python =3.12 * is installable and it requires\n%s"}]}`, missing)
	os.Exit(1)
}

func fakeDownload(channel string, specs []string) {
	for _, spec := range specs {
		file := strings.NewReplacer("==", "-", "=", "-").Replace(spec) + ".conda"
		content, ok := map[string]string{"valid": file, "tampered": strings.ToUpper(file)}[os.Getenv(fakeLogin)]
		if !ok {
			fakeFailure("Transfer finalized, status: 401 [" + channel + "/noarch/repodata.json] 0 bytes")
		}
		os.WriteFile(filepath.Join(os.Getenv("CONDA_PKGS_DIRS"), file), []byte(content), 0o644)
	}
}

func fakeFailure(message string) {
	fmt.Fprintln(os.Stderr, message)
	os.Exit(1)
}
