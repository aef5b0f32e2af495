//go:build unix

package jobdir

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sync/errgroup"
)

func TestTheOpenParentChangesNoResult(t *testing.T) {
	dir, outside := t.TempDir(), t.TempDir()
	for _, name := range []string{"a", "b"} {
		require(t, os.Mkdir(filepath.Join(dir, name), 0o700))
		require(t, os.WriteFile(filepath.Join(dir, name, "file"), []byte("in "+name), 0o600))
	}
	require(t, os.WriteFile(filepath.Join(outside, "file"), []byte("private"), 0o600))
	require(t, os.Symlink("../b/file", filepath.Join(dir, "a", "sibling")))
	require(t, os.Symlink(outside, filepath.Join(dir, "a", "out")))
	require(t, syscall.Mkfifo(filepath.Join(dir, "a", "pipe"), 0o600))
	d, err := Open(dir, nil)
	require(t, err)
	defer d.Close()
	cases := [][2]string{
		{"a/file", "in a"},
		{"b/file", "in b"},
		{"a/sibling", "in b"},
		{"a/out/file", "needs the link a/out"},
		{"a/out", "needs the link a/out"},
		{"a/pipe", "is no regular file"},
		{"a/pipe/file", "cannot be read"},
		{"a/none", "does not exist"},
	}
	read := func(i int) error {
		name, want := cases[i%len(cases)][0], cases[i%len(cases)][1]
		var data []byte
		f, _, err := d.Reopen(name)
		if err == nil {
			defer f.Close()
			data, err = io.ReadAll(f)
		}
		if got := fmt.Sprint(string(data), err); !strings.HasPrefix(got, want) {
			return fmt.Errorf("%s: got %q, want %q", name, got, want)
		}
		return nil
	}
	var readers errgroup.Group
	readers.SetLimit(4) // The goroutines close each other's parents.
	for i := range 200 * len(cases) {
		readers.Go(func() error { return read(i) })
	}
	require(t, readers.Wait())
}

func require(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
