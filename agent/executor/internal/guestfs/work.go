package guestfs

import (
	"io/fs"
	"path"
	"slices"
	"strings"

	experimentalsys "github.com/tetratelabs/wazero/experimental/sys"
	"github.com/tetratelabs/wazero/sys"
)

// Work is the working directory. It shows the inputs and lets the guest create files and directories beside them. An
// input can be replaced as a whole, but not edited, moved or deleted, so it never has to be copied into memory.
type Work struct {
	experimentalsys.UnimplementedFS

	in      *In
	created *Out
	mounts  map[string]experimentalsys.FS
	opened  bool // the root, by wazero
}

// NewWork returns a working directory that stores new files in created. If it is mounted at /, mounts must hold the
// other file systems by name, because wasi-libc sends paths such as ./out/a here instead of to /out.
func NewWork(in *In, created *Out, mounts map[string]experimentalsys.FS) *Work {
	return &Work{in: in, created: created, mounts: mounts}
}

// route returns the file system that is responsible for a path, and the path within it.
func (w *Work) route(name string) (experimentalsys.FS, string) {
	if _, errno := w.in.tree.find(name); errno != experimentalsys.ENOENT {
		if p, errno := w.created.existing(name); errno == 0 && p.node.children == nil {
			return w.created, name
		}
		return w.in, name
	}
	first, rest, _ := strings.Cut(clean(name), "/")
	if mounted := w.mounts[first]; mounted != nil && w.in.tree.root.children[first] == nil {
		return mounted, rest
	}
	return w.created, name
}

func (w *Work) isInputFile(name string) bool {
	node, _ := w.in.tree.find(name)
	return node != nil && node.children == nil
}

// inputDir returns the directory of inputs at a path, or nil.
func (w *Work) inputDir(name string) *inNode {
	dir, _ := w.in.tree.find(name + "/")
	return dir
}

// mirrorParents creates the input directories above a new path in w.created.
func (w *Work) mirrorParents(name string) experimentalsys.Errno {
	parent := path.Dir(clean(name))
	if parent == "." || w.inputDir(parent) == nil {
		return 0
	}
	if errno := w.mirrorParents(parent); errno != 0 {
		return errno
	}
	if errno := w.created.Mkdir(parent, 0); errno != experimentalsys.EEXIST {
		return errno
	}
	return 0
}

// OpenFile opens an input, a new file, or a directory with both.
func (w *Work) OpenFile(name string, flag experimentalsys.Oflag, mode fs.FileMode) (experimentalsys.File, experimentalsys.Errno) {
	if dir := w.inputDir(name); dir != nil {
		if errno := checkOpen(place{node: w.created.root}, flag); errno != 0 {
			return nil, errno
		}
		isPreopen := dir == w.in.tree.root && firstTime(&w.opened)
		return w.in.session.openDir(isPreopen, dir.stat, func() []experimentalsys.Dirent { return w.list(name, dir) })
	}
	if flag&experimentalsys.O_EXCL != 0 && w.isInputFile(name) {
		return nil, experimentalsys.EEXIST
	}
	replacesInput := flag&experimentalsys.O_TRUNC != 0 && writable(flag) && w.isInputFile(name)
	if replacesInput || flag&experimentalsys.O_CREAT != 0 {
		if errno := w.mirrorParents(name); errno != 0 {
			return nil, errno
		}
	}
	if replacesInput {
		return w.created.OpenFile(name, flag|experimentalsys.O_CREAT, mode)
	}
	target, name := w.route(name)
	return target.OpenFile(name, flag, mode)
}

func (w *Work) list(name string, inputs *inNode) []experimentalsys.Dirent {
	mirror, errno := w.created.existing(name)
	if errno != 0 {
		return inputs.list()
	}
	entries := slices.DeleteFunc(mirror.node.list(), func(e experimentalsys.Dirent) bool { return inputs.children[e.Name] != nil })
	entries = append(entries, inputs.list()...)
	slices.SortFunc(entries, compareNames)
	return entries
}

// Stat returns the status of a file or directory.
func (w *Work) Stat(name string) (sys.Stat_t, experimentalsys.Errno) {
	target, name := w.route(name)
	return target.Stat(name)
}

// Lstat is Stat: there are no links.
func (w *Work) Lstat(name string) (sys.Stat_t, experimentalsys.Errno) { return w.Stat(name) }

// Mkdir creates a directory.
func (w *Work) Mkdir(name string, mode fs.FileMode) experimentalsys.Errno {
	switch _, errno := w.Stat(name); errno {
	case 0:
		return experimentalsys.EEXIST
	case experimentalsys.ENOENT:
	default:
		return errno
	}
	if errno := w.mirrorParents(name); errno != 0 {
		return errno
	}
	target, name := w.route(name)
	return target.Mkdir(name, mode)
}

// Rename moves a new file or directory.
func (w *Work) Rename(from, to string) experimentalsys.Errno {
	if errno := w.mirrorParents(to); errno != 0 {
		return errno
	}
	source, sourceName := w.route(from)
	target, targetName := w.route(to)
	if status, errno := w.Stat(from); errno != 0 {
		return errno
	} else if !status.Mode.IsDir() && w.isInputFile(to) {
		target = w.created
	}
	switch {
	case source == w.in || target == w.in || w.isInputFile(from):
		return experimentalsys.EROFS
	case source != target:
		return experimentalsys.ENOSYS // wazero's error for a move between mounts
	}
	return target.Rename(sourceName, targetName)
}

// Rmdir deletes a new, empty directory.
func (w *Work) Rmdir(name string) experimentalsys.Errno {
	target, name := w.route(name)
	return target.Rmdir(name)
}

// Unlink deletes a new file.
func (w *Work) Unlink(name string) experimentalsys.Errno {
	if w.isInputFile(name) {
		return experimentalsys.EROFS
	}
	target, name := w.route(name)
	return target.Unlink(name)
}

// Utimens does nothing: times are fixed.
func (w *Work) Utimens(name string, accessed, modified int64) experimentalsys.Errno {
	target, name := w.route(name)
	return target.Utimens(name, accessed, modified)
}
