package environment

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"idlegrid/jobs"
)

// expect resolves the request and compares the names and versions of its packages, apart from pip.
func (f *fixture) expect(t *testing.T, want string, logged ...string) {
	t.Helper()
	var got []string
	for _, p := range f.resolve(t) {
		if !strings.HasPrefix(p.Name, "pip-") {
			got = append(got, strings.TrimSuffix(p.Name, "-0.conda"))
		}
	}
	if slices.Sort(got); strings.Join(got, " ") != want {
		t.Errorf("got %v, want %s", got, want)
	}
	for _, text := range logged {
		if !strings.Contains(f.log, text) {
			t.Errorf("the log lacks %q:\n%s", text, f.log)
		}
	}
}

func TestPipRequirementsComeFromConda(t *testing.T) {
	f := newFixture(t)
	f.Pip = []string{"NumPy[x]<2", "zope-event", "graphviz", "pywin32==306", `absent; sys_platform == "win32"`}
	f.expect(t, "numpy-1.26.4 python-3.12.4 python-graphviz-0.20 zope.event-0.18",
		"graphviz (as python-graphviz)", "do not need them: pywin32", "from these: numpy[x]")
	f.Pip = f.Pip[:1]
	f.expect(t, "numpy-1.26.4 python-3.12.4", "have changed")
	f.Cache = t.TempDir()
	t.Setenv("PATH", "")
	f.expect(t, "numpy-1.26.4 python-3.12.4")
}

func TestMarkersAndConstraintsFollowTheSolution(t *testing.T) {
	f := newFixture(t)
	f.Pip = []string{"legacy", `graphviz; python_version >= "3.12"`, `numpy; python_version < "3.12"`}
	f.Constraints = []string{"numpy<2", "absent==1"}
	f.expect(t, "legacy-1.0 numpy-1.26.4 python-3.11.9")
}

func TestNamesakeDoesNotMeetPipRequirement(t *testing.T) {
	f := newFixture(t, "graphviz", "pip")
	f.expect(t, "graphviz-12.0 python-3.12.4")
	lock, _ := os.ReadFile(f.LockFile)
	f.Pip = []string{"graphviz"}
	f.expect(t, "graphviz-12.0 python-3.12.4 python-graphviz-0.20")

	// A lock file from before pip entries were recorded keeps its packages, as long as they meet the entries.
	os.WriteFile(f.LockFile, regexp.MustCompile(`"pip": \[\],`).ReplaceAll(lock, nil), 0o644)
	f.expect(t, "graphviz-12.0 python-3.12.4")
	f.Pip = []string{"numpy"}
	f.expect(t, "graphviz-12.0 numpy-2.1.0 python-3.12.4")
}

func TestHintsForNames(t *testing.T) {
	for entry, want := range map[string]string{
		"sklearn": "write scikit-learn", "cv2": "write opencv-python", "os": "part of Python", "numpy==0.1": `"numpy==0.1"`,
	} {
		f := newFixture(t)
		f.Pip = []string{"graphviz", entry}
		if got := f.fails(t, jobs.Invalid, want); got != entry {
			t.Errorf("blamed %q, want %q", got, entry)
		}
	}
	newFixture(t, "cv2").fails(t, jobs.Invalid, "write opencv instead")
	newFixture(t, "torch").fails(t, jobs.Invalid, "write pytorch instead")
}

func TestExportFromAnaconda(t *testing.T) {
	f := newFixture(t, "python=3.12.4=win_0", "vc=14.3=win_0")
	f.expect(t, "python-3.12.4", "without system libraries")
	f.Packages = append(f.Packages, "numpy=1.26.1=py312_0", "numpy-base=1.26.1=py312_0")
	f.Pip = []string{"graphviz"}
	f.expect(t, "numpy-1.26.4 python-3.12.4 python-graphviz-0.20", "left out: numpy-base", "numpy 1.26.4 (exported 1.26.1)")

	// Windows must not get an environment that lacks a package which Linux has.
	f.Packages, f.Platforms = append(f.Packages, "legacy=1.0=py311_0"), []string{"linux-64", "win-64"}
	f.Packages[0] = "python=3.11.9=win_0"
	f.fails(t, jobs.Invalid, "cannot install legacy on win-64")

	if got := newFixture(t, "python=2.1.3=win_0", "vc=14.3=win_0").fails(t, jobs.Invalid, "--from-history"); got != "python=2.1.3=win_0" {
		t.Errorf("blamed %q", got)
	}
	newFixture(t, "python=3.12.4=win_0").fails(t, jobs.Invalid, "cannot install") // A hand-written pin is never relaxed.
}

func TestExportGivesUpLibrariesFirst(t *testing.T) {
	e := parseExport([]string{"libpq=16.2=h1_0", "pyqt=5.15.9=py311_0", "qt=5.15.8=h1_0", "python=3.11.8=h1_0", "six=1.16.0=py_0", "vc=14=h1_0"})
	c := parseConflict("├─ qt =5.15.8 * is requested and can be installed;\n└─ pyqt =5.15.9 * is not installable because it requires")
	var steps []string
	for e.loosen(c) {
		steps = append(steps, strings.Join(e.specs(), " "))
	}
	want := []string{
		"libpq=16.2 pyqt=5.15.9 qt=5.15.8 python=3.11.8 six=1.16.0", "pyqt=5.15.9 qt python=3.11 six=1.16.0",
		"pyqt=5.15 qt python=3.11 six=1.16.0", "pyqt qt python=3.11 six=1.16.0", "pyqt python=3.11 six=1.16.0", "python=3.11 six=1.16.0",
	}
	if !slices.Equal(steps, want) {
		t.Errorf("got %q", steps)
	}
}

func TestOlderMicromamba(t *testing.T) {
	t.Setenv(fakeVersion, "1.5.12")
	newFixture(t, "python").fails(t, jobs.Unsupported, "self-update")
	t.Setenv(fakeVersion, "2.0.5")
	if got := newFixture(t, "python", "absent").fails(t, jobs.Invalid, "linux-64: └─ absent =* * does not exist"); got != "absent" {
		t.Errorf("blamed %q", got)
	}
}

func TestPythonPackageReplacesItsNamesake(t *testing.T) {
	f := newFixture(t)
	f.Pip = []string{"geo<3"}
	f.expect(t, "geo-py-2.0 python-3.12.4", "geo (as geo-py)")
	f.Pip = []string{"geo==3.0"} // The namesake lacks this version.
	f.expect(t, "geo-py-3.0 python-3.12.4")
	if strings.Contains(f.log, "not a Python package") {
		t.Errorf("a needless warning:\n%s", f.log)
	}
	f.Pip = []string{"ninja"}
	f.expect(t, "ninja-1.0 python-3.12.4", "note: the conda package for ninja is not a Python package")
}

func TestIncompleteSolutionIsRetriedOnce(t *testing.T) {
	f, glitch := newFixture(t, "numpy"), t.TempDir()
	t.Setenv(fakeGlitch, glitch)
	f.expect(t, "numpy-2.1.0")
	if _, err := os.Stat(glitch); err == nil {
		t.Error("the first solution was complete")
	}

	f, glitch = newFixture(t, "numpy"), t.TempDir()
	t.Setenv(fakeGlitch, glitch)
	if err := os.Mkdir(glitch+"/stays", 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := Resolve(t.Context(), f.Request, f.Options); jobs.KindOf(err) != jobs.Corrupt || !strings.Contains(jobs.HintOf(err), "try again") {
		t.Errorf("got %v, with the hint %q", err, jobs.HintOf(err))
	}
}
