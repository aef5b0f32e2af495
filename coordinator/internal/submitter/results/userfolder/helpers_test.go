package userfolder

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/jobs"
)

// TestMain keeps the backups out of the user's cache.
func TestMain(m *testing.M) {
	cache, err := os.MkdirTemp("", "results-test-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(cache)
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "LocalAppData"} {
		if err := os.Setenv(name, cache); err != nil {
			panic(err)
		}
	}
	m.Run()
}

// expectBackups compares the backups of files in the current folder with a list of "path=content", and their number.
func expectBackups(t *testing.T, b *undo.Backups, files int, want map[string]string) {
	t.Helper()
	dir, saved := b.Saved()
	for name, text := range want {
		if got := contentOf(dir, name); got != text {
			t.Errorf("the backup of %s is %q, want %q", name, got, text)
		}
	}
	if saved != files {
		t.Errorf("%d files were saved, want %d", saved, files)
	}
}

var squares = results.Job{ID: jobs.DigestOf([]byte("squares")), Name: "squares", Units: 20}

func open(t *testing.T, dir string, job results.Job) *results.Folder {
	t.Helper()
	f, err := results.Open(dir, job)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil && !errors.Is(err, fs.ErrClosed) {
			t.Error(err)
		}
	})
	return f
}

func put(t *testing.T, f *results.Folder, unit uint64, r results.Result) {
	t.Helper()
	if err := f.Put(unit, &r); err != nil {
		t.Fatal(err)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writeText(t *testing.T, name, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(name), 0o700))
	must(t, os.WriteFile(name, []byte(text), 0o600))
}
