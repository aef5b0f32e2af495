package flush_test

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"

	"idlegrid/coordinator/internal/submitter/flush"
	"idlegrid/coordinator/internal/submitter/flush/flushtest"
)

var errDisk = errors.New("the disk has failed")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// rootWith returns a new folder with some files. A name that ends with a slash is a folder.
func rootWith(t *testing.T, names ...string) *os.Root {
	t.Helper()
	tree, dir := fstest.MapFS{}, t.TempDir()
	for _, name := range names {
		if folder, ok := strings.CutSuffix(name, "/"); ok {
			tree[folder] = &fstest.MapFile{Mode: fs.ModeDir}
		} else {
			tree[name] = &fstest.MapFile{Data: []byte(name)}
		}
	}
	must(t, os.CopyFS(dir, tree))
	root, err := os.OpenRoot(dir)
	must(t, err)
	t.Cleanup(func() { must(t, root.Close()) })
	return root
}

func numbered(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("d%d/%d", i%3, i))
	}
	return names
}

// expectOnce checks that exactly these files and folders were flushed, each once.
func expectOnce(t *testing.T, r *flushtest.Recorder, root *os.Root, files, folders string) {
	t.Helper()
	if runtime.GOOS == "windows" {
		folders = ""
	}
	want := map[string]int{}
	for name := range strings.FieldsSeq(files + " " + folders) {
		want[filepath.Join(root.Name(), name)] = 1
	}
	if got := r.Counts(); !maps.Equal(got, want) {
		t.Errorf("flushed %v, want %v", got, want)
	}
}

func TestFilesAndTheirFoldersAreFlushedOnce(t *testing.T) {
	names := []string{"a", "x/y/b", "x/y/c", "empty/"}
	root, r := rootWith(t, append(names, "other", "z/other")...), &flushtest.Recorder{}
	must(t, r.Method().Files(root, names))
	expectOnce(t, r, root, "a x/y/b x/y/c", ". x x/y empty")
}

func TestFilesThatTheUserHasTakenOverAreSkipped(t *testing.T) {
	root, r := rootWith(t, "a", "folder/"), &flushtest.Recorder{}
	if runtime.GOOS != "windows" {
		must(t, root.Symlink(t.TempDir(), "link"))
	}
	must(t, r.Method().Files(root, []string{"a", "moved", "gone/b", "folder", "link", "link/c"}))
	expectOnce(t, r, root, "a", ".")
}

func TestOnlyAnUnsupportedFlushIsNoError(t *testing.T) {
	names := numbered(30)
	root := rootWith(t, names...)
	for failure, want := range map[error]error{errDisk: errDisk, errors.ErrUnsupported: nil} {
		r := &flushtest.Recorder{Fail: func(name string) error {
			if filepath.Base(name) == "17" {
				return failure
			}
			return nil
		}}
		if err := r.Method().Files(root, names); !errors.Is(err, want) {
			t.Errorf("after %v: %v", failure, err)
		}
	}
}

func TestExpensiveCallsAreMadeOnce(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no such calls")
	}
	for _, test := range []struct {
		system             string
		files, each, whole int
	}{{"darwin", 100, 104, 1}, {"linux", 100, 0, 1}, {"linux", 3, 7, 0}} {
		var each, whole flushtest.Recorder
		m := flush.Method{File: each.Flush, Drive: whole.Flush}
		if test.system == "linux" {
			m = flush.Method{File: each.Flush, FileSystem: whole.Flush}
		}
		names := numbered(test.files)
		must(t, m.Files(rootWith(t, names...), names))
		if each.Total() != test.each || whole.Total() != test.whole {
			t.Errorf("%+v: got %d and %d", test, each.Total(), whole.Total())
		}
	}
}

func TestThisSystemFlushesReadOnlyFiles(t *testing.T) {
	if runtime.GOOS == "windows" && os.Getenv("WINEPREFIX") != "" {
		t.Skip("wine does not let an ordinary user clear the read-only attribute through a handle")
	}
	for _, n := range []int{2, 40} {
		names := numbered(n)
		root := rootWith(t, names...)
		must(t, os.Chmod(filepath.Join(root.Name(), names[0]), 0o400))
		must(t, flush.Method{}.Files(root, names))
		if info, err := root.Stat(names[0]); err != nil || info.Mode()&0o200 != 0 {
			t.Errorf("the file is no longer read-only: %v", err)
		}
		must(t, os.Chmod(filepath.Join(root.Name(), names[0]), 0o600))
	}
}

func TestOutputIsFlushedOnlyIfItIsAFile(t *testing.T) {
	root, r := rootWith(t), &flushtest.Recorder{}
	file, fileErr := root.OpenFile("out", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	null, nullErr := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	reader, pipe, pipeErr := os.Pipe()
	must(t, errors.Join(fileErr, nullErr, pipeErr))
	for _, output := range []*os.File{file, null, pipe} {
		must(t, errors.Join(r.Method().Output(output), flush.Method{}.Output(output), output.Close()))
	}
	must(t, reader.Close())
	expectOnce(t, r, root, "out", "")
}

// Otherwise a later delivery would find the right content in the cache, and flush nothing.
func TestFailedFlushEvictsItsFiles(t *testing.T) {
	fail, succeed := func(*os.File) error { return errDisk }, func(*os.File) error { return nil }
	for name, m := range map[string]flush.Method{
		"one by one":                    {File: fail},
		"the file system":               {File: succeed, FileSystem: fail, Check: succeed},
		"another program got the error": {File: succeed, FileSystem: succeed, Check: fail},
	} {
		if runtime.GOOS == "windows" && m.FileSystem != nil {
			continue // It opens no folders.
		}
		names, evicted := numbered(40), &flushtest.Recorder{}
		root := rootWith(t, names...)
		m.Evict = evicted.Flush
		if err := m.Files(root, names); !errors.Is(err, errDisk) {
			t.Errorf("%s: %v", name, err)
		}
		expectOnce(t, evicted, root, strings.Join(names, " "), "")
	}
}

func TestQueuedFilesAreFlushedOnce(t *testing.T) {
	root, r := rootWith(t, "a", "b"), &flushtest.Recorder{}
	q := &flush.Queue{Method: r.Method()}
	first, second := q.Barrier(), q.Barrier()
	q.Add(root, []string{"a"})
	q.Add(root, []string{"a", "b"})
	deleted, err := os.OpenRoot(t.TempDir())
	must(t, err)
	q.Add(deleted, []string{"c"})
	must(t, errors.Join(deleted.Close(), os.Remove(deleted.Name())))
	must(t, errors.Join(first(), second()))
	expectOnce(t, r, root, "a b", ".")
}

func TestFailedFlushFailsOnlyTheEarlierBarriers(t *testing.T) {
	root, r := rootWith(t, "a", "b"), &flushtest.Recorder{Fail: func(string) error { return errDisk }}
	q := &flush.Queue{Method: r.Method()}
	first, second := q.Barrier(), q.Barrier()
	q.Add(root, []string{"a"})
	firstErr := first()
	r.Fail = nil
	later := q.Barrier()
	q.Add(root, []string{"b"})
	if secondErr := second(); !errors.Is(firstErr, errDisk) || !errors.Is(secondErr, errDisk) {
		t.Errorf("got %v and %v", firstErr, secondErr)
	}
	must(t, later())
	expectOnce(t, r, root, "b", ".")
}
