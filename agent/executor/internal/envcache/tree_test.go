package envcache

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"
)

// Receipts of earlier releases have the digest of the files in the order of filepath.Walk.
func TestWalkKeepsTheOrderOfReceipts(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{"b": {}, "a/z": {}, "a/b/c": {}, "a.txt": {}, "Z": {}, "a-b/c": {}}); err != nil {
		t.Fatal(err)
	}
	var got, want []string
	err := filepath.Walk(dir, func(path string, _ fs.FileInfo, err error) error {
		want = append(want, path)
		return err
	})
	root, statErr := os.Lstat(dir)
	if err != nil || statErr != nil {
		t.Fatal(err, statErr)
	}
	err = walk(dir, root, func(path string, _ fs.FileInfo) error {
		got = append(got, path)
		return nil
	})
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("visited %q, want %q: %v", got, want, err)
	}
}
