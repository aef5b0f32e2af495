package tempdir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestNewRemovesOnlyAbandonedFolders(t *testing.T) {
	parent := t.TempDir()
	dirs := map[string]*Dir{"unrelated": {Path: filepath.Join(parent, "gridctl-notes")}}
	err := os.Mkdir(dirs["unrelated"].Path, 0o700)
	for _, name := range []string{"running", "killed", "half removed", "not yet locked"} {
		d, err := New(parent, "test")
		if err != nil {
			t.Fatal(err)
		}
		dirs[name] = d
	}
	// The end of a process releases its lock.
	err = errors.Join(err, dirs["killed"].lock.Close(), dirs["half removed"].lock.Close(), dirs["not yet locked"].lock.Close())
	err = errors.Join(err, os.Remove(dirs["half removed"].lock.Path()))
	for _, name := range []string{"unrelated", "running", "killed", "half removed"} {
		err = errors.Join(err, os.Chtimes(dirs[name].Path, time.Time{}, time.Now().Add(-2*minAge)))
	}
	next, newErr := New(parent, "test")
	if err := errors.Join(err, newErr); err != nil {
		t.Fatal(err)
	}
	for name, stays := range map[string]bool{"unrelated": true, "running": true, "not yet locked": true, "killed": false, "half removed": false} {
		if _, err := os.Stat(dirs[name].Path); (err == nil) != stays {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := errors.Join(next.Remove(), dirs["running"].Remove()); err != nil {
		t.Error(err)
	}
}

func TestClosedFileLeavesNothing(t *testing.T) {
	f, err := NewFile("test")
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Dir(f.Name())); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("its folder: %v", err)
	}
}
