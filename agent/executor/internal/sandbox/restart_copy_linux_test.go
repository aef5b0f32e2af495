package sandbox

import (
	"errors"
	"io/fs"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestListingAFolderThatBecameAPipeDoesNotBlock(t *testing.T) {
	dir := t.TempDir()
	root, err := os.OpenRoot(dir)
	if err := errors.Join(err, unix.Mkfifo(dir+"/saves", 0o600)); err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	if _, err := fs.ReadDir(&restartRun{root: root}, "saves"); !errors.Is(err, unix.ENOTDIR) {
		t.Errorf("got %v, want ENOTDIR", err)
	}
}
