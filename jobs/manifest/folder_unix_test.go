//go:build unix

package manifest

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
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
	d, err := openFolder(dir, nil)
	require(t, err)
	defer d.close()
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
	require(t, hashConcurrently(200*len(cases), func(i int) error { // The goroutines close each other's parents.
		name, want := cases[i%len(cases)][0], cases[i%len(cases)][1]
		var data []byte
		f, _, err := d.reopen(name)
		if err == nil {
			defer f.Close()
			data, err = io.ReadAll(f)
		}
		if got := fmt.Sprint(string(data), err); !strings.HasPrefix(got, want) {
			return fmt.Errorf("%s: got %q, want %q", name, got, want)
		}
		return nil
	}))
}
