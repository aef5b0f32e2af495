package guestfs

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"

	experimentalsys "github.com/tetratelabs/wazero/experimental/sys"
	"github.com/tetratelabs/wazero/sys"

	"idlegrid/agent/executor/internal/integrity"
)

// Input is a file that a guest sees in /in and in its working directory.
type Input struct {
	Path   string // as the guest sees it, relative to /in
	Source string // the file on the host
	Size   int64
	// Checksums, unless empty, verify every read.
	Checksums integrity.Checksums
}

// Tree is an immutable set of inputs.
type Tree struct {
	root    *inNode
	lastIno uint64
}

type inNode struct {
	stat      sys.Stat_t
	source    string
	checksums integrity.Checksums
	children  map[string]*inNode       // nil: a file
	owner     *Tree                    // the only tree that may add children
	entries   []experimentalsys.Dirent // cached by list
}

// NewTree returns the tree of the inputs; directories are implied. It returns an error unless each path is
// clean and relative, and no path is both file and directory.
func NewTree(inputs []Input) (*Tree, error) {
	empty := new(Tree)
	empty.root = empty.ownDir(nil)
	return empty.With(inputs)
}

// With returns a tree with additional inputs. It shares the directories that they do not change.
func (t *Tree) With(inputs []Input) (*Tree, error) {
	extended := *t
	for _, in := range inputs {
		if err := extended.add(in); err != nil {
			return nil, err
		}
	}
	return &extended, nil
}

// CheckSources returns an error unless the source of each input exists and has the expected size.
func CheckSources(inputs []Input) error {
	for _, in := range inputs {
		info, err := os.Stat(in.Source)
		if err != nil {
			return fmt.Errorf("input %s: %w", in.Path, err)
		}
		if !info.Mode().IsRegular() || info.Size() != in.Size {
			return fmt.Errorf("input %s: %d bytes, expected %d", in.Path, info.Size(), in.Size)
		}
	}
	return nil
}

// ownDir returns a directory that t may modify: dir itself, a copy of it, or a new one if dir is nil.
func (t *Tree) ownDir(dir *inNode) *inNode {
	switch {
	case dir == nil:
		t.lastIno++
		return &inNode{stat: stat(inDev, t.lastIno, inDirMode, 0), children: make(map[string]*inNode), owner: t}
	case dir.owner != t:
		return &inNode{stat: dir.stat, children: maps.Clone(dir.children), owner: t}
	}
	return dir
}

func (t *Tree) add(in Input) error {
	if !fs.ValidPath(in.Path) || in.Path == "." {
		return fmt.Errorf("input %q: expected a clean relative path", in.Path)
	}
	parts, _ := split(in.Path)
	t.root = t.ownDir(t.root)
	dir := t.root
	for _, name := range parts[:len(parts)-1] {
		child := dir.children[name]
		if child != nil && child.children == nil {
			return fmt.Errorf("input %s: a part of its path is a file", in.Path)
		}
		dir.children[name] = t.ownDir(child)
		dir = dir.children[name]
	}
	name := parts[len(parts)-1]
	if dir.children[name] != nil {
		return fmt.Errorf("input %s: the path is there twice", in.Path)
	}
	t.lastIno++
	dir.children[name] = &inNode{stat: stat(inDev, t.lastIno, inFileMode, in.Size), source: in.Source, checksums: in.Checksums}
	return nil
}

func (t *Tree) find(name string) (*inNode, experimentalsys.Errno) {
	parts, wantDir := split(name)
	node := t.root
	for _, part := range parts {
		if node.children == nil {
			return nil, experimentalsys.ENOTDIR
		}
		if node = node.children[part]; node == nil {
			return nil, experimentalsys.ENOENT
		}
	}
	if wantDir && node.children == nil {
		return nil, experimentalsys.ENOTDIR
	}
	return node, 0
}

// list returns the sorted entries of a directory. The caller must not modify them.
func (n *inNode) list() []experimentalsys.Dirent {
	if n.entries == nil {
		for name, child := range n.children {
			n.entries = append(n.entries, experimentalsys.Dirent{Ino: child.stat.Ino, Name: name, Type: child.stat.Mode.Type()})
		}
		slices.SortFunc(n.entries, compareNames)
	}
	return n.entries
}

func compareNames(a, b experimentalsys.Dirent) int { return cmp.Compare(a.Name, b.Name) }
