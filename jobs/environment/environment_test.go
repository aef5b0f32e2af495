package environment

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

// fixture is a job folder, a cache and a channel that requires a password.
type fixture struct {
	Request
	Options
	downloads, outages atomic.Int32
	tampered           atomic.Bool
	log                string
}

func newFixture(t *testing.T, specs ...string) *fixture {
	f := &fixture{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch _, password, _ := r.BasicAuth(); {
		case password != "secret":
			w.WriteHeader(http.StatusUnauthorized)
		case f.outages.Add(-1) >= 0:
			w.WriteHeader(http.StatusBadGateway)
		case f.tampered.Load():
			fmt.Fprint(w, strings.ToUpper(path.Base(r.URL.Path)))
		default:
			f.downloads.Add(1)
			fmt.Fprint(w, path.Base(r.URL.Path))
		}
	}))
	t.Cleanup(server.Close)
	f.Request = Request{Packages: specs, Channels: []string{strings.Replace(server.URL, "//", "//user:secret@", 1) + "/t/secret/main", "nodefaults"}}
	f.Options = Options{LockFile: filepath.Join(t.TempDir(), "job.lock"), Cache: t.TempDir(), Download: true, Notify: notice.AsText(func(s string) { f.log += s + "\n" })}
	return f
}

func (f *fixture) resolve(t *testing.T) []Package {
	t.Helper()
	sets, err := Resolve(t.Context(), f.Request, f.Options)
	if err != nil || sets[0].Platform != "linux-64" {
		t.Fatalf("got %v, %v", sets, err)
	}
	return sets[0].Packages
}

// fails expects an error whose message or hint contains want, and returns the entry that it blames.
func (f *fixture) fails(t *testing.T, kind jobs.ErrorKind, want string) string {
	t.Helper()
	_, err := Resolve(t.Context(), f.Request, f.Options)
	if text := fmt.Sprint(err, " ", jobs.HintOf(err)); jobs.KindOf(err) != kind || !strings.Contains(text, want) || strings.Contains(text, "secret") {
		t.Fatalf("got %v: %s\nwant %v: %s", jobs.KindOf(err), text, kind, want)
	}
	if e, ok := errors.AsType[*SolveError](err); ok {
		return e.Spec
	}
	return ""
}

func (f *fixture) addWheel(t *testing.T, name string) {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	w.Create(name)
	w.Close()
	f.Wheels = append(f.Wheels, filepath.Join(t.TempDir(), name))
	os.WriteFile(f.Wheels[len(f.Wheels)-1], b.Bytes(), 0o644)
}

func TestSolutionsAndDownloadsAreReused(t *testing.T) {
	f := newFixture(t, "python=3.12", "numpy")
	first := f.resolve(t)
	if len(first) != 2 || first[0].Name != "python-3.12.4-0.conda" {
		t.Fatalf("got %v, want the solver's order", first)
	}
	if lock, err := os.ReadFile(f.LockFile); err != nil || bytes.Contains(lock, []byte("secret")) {
		t.Fatalf("lock file: %s, %v", lock, err)
	}
	t.Setenv("PATH", "")
	f.LockFile, f.Packages = filepath.Join(t.TempDir(), "job.lock"), []string{"numpy", "python=3.12"}
	if got := f.resolve(t); !reflect.DeepEqual(got, first) {
		t.Errorf("a job in another folder got %v", got)
	}
	solutions, _ := filepath.Glob(filepath.Join(f.Cache, "solutions", "*"))
	os.Chtimes(solutions[0], time.Time{}, time.Now().Add(-solutionLifetime))
	if got := f.resolve(t); !reflect.DeepEqual(got, first) || f.downloads.Load() != 2 {
		t.Errorf("the lock file gave %v after %d downloads", got, f.downloads.Load())
	}
	os.Remove(f.LockFile)
	f.fails(t, jobs.NotFound, "install it on this machine")
}

func TestLockFileFollowsTheRequest(t *testing.T) {
	f := newFixture(t, "python")
	f.Download = false
	f.resolve(t)
	f.Packages = append(f.Packages, "numpy")
	if got := f.resolve(t); len(got) != 2 || f.downloads.Load() != 0 {
		t.Errorf("got %v after %d downloads", got, f.downloads.Load())
	}
	f.Platforms, f.Cache, f.log = []string{"win-64", "linux-64"}, t.TempDir(), ""
	if f.resolve(t); strings.Contains(f.log, "linux-64") || !strings.Contains(f.log, "win-64") {
		t.Errorf("adding a platform should solve only that one:\n%s", f.log)
	}
	lock, _ := os.ReadFile(f.LockFile)
	for _, damaged := range []string{"", "<<<<<<< HEAD", `{"version": 2}`, strings.Replace(string(lock), `"fn": "`, `"fn": "../`, 1)} {
		os.WriteFile(f.LockFile, []byte(damaged), 0o644)
		f.fails(t, jobs.Invalid, "cannot read the lock file")
	}
}

func TestAnOutdatedLockFileIsSavedFirst(t *testing.T) {
	f := newFixture(t, "python")
	var saved []string
	var refusal error
	f.Download, f.BackUp = false, func(path string) error {
		text, _ := os.ReadFile(path)
		saved = append(saved, string(text))
		return refusal
	}
	f.resolve(t)
	os.Chmod(f.LockFile, 0o600)
	before, _ := os.Stat(f.LockFile)
	f.Platforms = []string{"linux-64", "win-64"} // A further platform replaces no version.
	f.resolve(t)
	old, _ := os.ReadFile(f.LockFile)

	f.Packages, refusal = append(f.Packages, "numpy"), jobs.Errorf(jobs.Exhausted, "the cache is full")
	f.fails(t, jobs.Exhausted, "the cache is full")
	refusal = nil
	f.resolve(t)
	if want := []string{string(old), string(old)}; !reflect.DeepEqual(saved, want) {
		t.Errorf("saved %q, want %q", saved, want)
	}
	if after, _ := os.Stat(f.LockFile); after.Mode() != before.Mode() || after.Size() == int64(len(old)) {
		t.Errorf("the new lock file has %d bytes and the mode %v", after.Size(), after.Mode())
	}
}

func TestDownloadsAreVerifiedAndRetried(t *testing.T) {
	f := newFixture(t, "python")
	p := f.resolve(t)[0]
	os.WriteFile(p.Path, make([]byte, p.Blob.Size), 0o644)
	f.tampered.Store(true)
	f.fails(t, jobs.Corrupt, "SHA-256")
	f.tampered.Store(false)
	f.outages.Store(1)
	if content, _ := os.ReadFile(f.resolve(t)[0].Path); string(content) != p.Name {
		t.Errorf("the cache holds %q", content)
	}
}

func TestErrorsNameTheEntry(t *testing.T) {
	for spec, want := range map[string]string{"numpyy>=1": "does not exist", "--file=x": "not a package", "numpy pandas": "one package per"} {
		if got := newFixture(t, "python=3.12", spec).fails(t, jobs.Invalid, want); got != spec {
			t.Errorf("blamed %q, want %q", got, spec)
		}
	}
	f := newFixture(t, "offline")
	f.fails(t, jobs.Unavailable, "HTTPS_PROXY")
	f.Platforms = []string{"linux"}
	f.fails(t, jobs.Invalid, "linux-64, linux-aarch64")
}

func TestPipRequirementsNeedWheels(t *testing.T) {
	f := newFixture(t, "python", "numpy")
	f.Pip = []string{"numpy>=2", "My.Tool[x] >=1.2,<2"}
	if got := f.fails(t, jobs.Invalid, "pip download -d wheels --only-binary=:all: --python-version 3.12"); got != f.Pip[1] {
		t.Errorf("blamed %q", got)
	}
	f.addWheel(t, "my_tool-1.10-cp312-cp312-win_amd64.whl")
	f.addWheel(t, "my_tool-1.10-cp311-cp311-manylinux2014_x86_64.whl")
	f.addWheel(t, "my_tool-1.10-cp313-abi3-manylinux2014_x86_64.whl")
	f.addWheel(t, "my_tool-1.10-cp312-cp312-musllinux_1_2_x86_64.whl")
	f.fails(t, jobs.Invalid, "not built for Python 3.12 on linux-64")
	f.addWheel(t, "my_tool-1.10-cp39-abi3-manylinux_2_17_x86_64.manylinux2014_x86_64.whl")
	if got := f.resolve(t); len(got) != 4 || got[1].Name != "pip-24.0-0.conda" || got[3].Path != f.Wheels[4] {
		t.Errorf("got %v", got)
	}
	f.Pip = []string{"my-tool==1.1"}
	f.fails(t, jobs.Invalid, "(found 1.10)")
	f.addWheel(t, "my_tool-1.1-py2.py3-none-any.whl")
	f.fails(t, jobs.Invalid, "remove one")
	os.Truncate(f.Wheels[0], 10)
	f.fails(t, jobs.Invalid, "cannot read the wheel")
}

func TestChannels(t *testing.T) {
	for listed, want := range map[string]string{
		"": "conda-forge", "defaults": "conda-forge", "conda-forge defaults": "conda-forge", "own": "own conda-forge", "own nodefaults": "own",
	} {
		if got := strings.Join(condaChannels(strings.Fields(listed)), " "); got != want {
			t.Errorf("%q: got %q, want %q", listed, got, want)
		}
	}
}
