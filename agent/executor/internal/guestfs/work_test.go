package guestfs

import (
	"fmt"
	"strings"
	"testing"

	experimentalsys "github.com/tetratelabs/wazero/experimental/sys"
)

func TestWorkCombinesInputsAndNewFiles(t *testing.T) {
	tree, _ := NewTree([]Input{{Path: "d/e/input"}, {Path: "top"}})
	out := newOut(Quota{Bytes: 10, Files: 10})
	created, _ := NewScratch(out)
	w := NewWork(NewIn(tree, out.session), created, nil)
	put(created, "new", "x")
	put(created, "edited", "y")
	for i, step := range []struct{ got, want experimentalsys.Errno }{
		{w.Mkdir("d", 0), experimentalsys.EEXIST},
		{w.Mkdir("top/x", 0), experimentalsys.ENOTDIR},
		{w.Mkdir("none/x", 0), experimentalsys.ENOENT},
		{w.Rename("edited", "top"), 0},
		{w.Rename("top", "moved"), experimentalsys.EROFS},
		{w.Rename("new", "d/e/a"), 0},
		{w.Rename("d", "moved"), experimentalsys.EROFS},
		{w.Unlink("top"), experimentalsys.EROFS},
		{w.Mkdir("d/e/z", 0), 0},
		{w.Mkdir("d/gone", 0), 0},
		{w.Rmdir("d/gone"), 0},
	} {
		if step.got != step.want {
			t.Errorf("step %d: got %v, want %v", i, step.got, step.want)
		}
	}
	for dir, want := range map[string]string{".": "d top", "d": "e", "d/e": "a input z"} {
		f, _ := w.OpenFile(dir, experimentalsys.O_DIRECTORY, 0)
		entries, _ := f.Readdir(-1)
		var names []string
		for _, e := range entries {
			names = append(names, e.Name)
		}
		if strings.Join(names, " ") != want {
			t.Errorf("%s lists %v, want %s", dir, names, want)
		}
	}
	if got := fmt.Sprint(files(t, created)); got != "map[d/e/a:x top:y]" {
		t.Errorf("new files: %s", got)
	}
}

func TestScratchSharesTheQuota(t *testing.T) {
	out := newOut(Quota{Bytes: 10, Files: 10})
	work, tmp := NewScratch(out)
	if put(out, "a", "1234") != 0 || put(work, "a", "1234") != 0 || put(tmp, "a", "1234") != errFull || out.session.OutFull != "/tmp is full: 10 bytes" {
		t.Errorf("%d bytes are used, and the limit reached is %q", out.bytes, out.session.OutFull)
	}
}
