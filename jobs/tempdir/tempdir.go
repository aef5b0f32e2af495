// Package tempdir creates temporary folders that do not stay behind when their process is killed. Each has a lock file, and
// creating a folder deletes the user's other ones that no process has locked.
package tempdir

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/gofrs/flock"
)

const (
	prefix   = "idlegrid-temp-"
	lockFile = ".lock"
	// minAge protects a folder that has been created but is not locked yet.
	minAge = time.Minute
)

// Dir is a temporary folder that only its user can access.
type Dir struct {
	Path string
	lock *flock.Flock
}

// New creates a folder in parent, or in the system's temporary folder if parent is empty. purpose becomes part of its name.
func New(parent, purpose string) (*Dir, error) {
	parent = cmp.Or(parent, os.TempDir())
	removeAbandoned(parent)
	path, err := os.MkdirTemp(parent, prefix+purpose+"-")
	if err != nil {
		return nil, err
	}
	d := &Dir{Path: path, lock: lockOf(path)}
	if err := os.WriteFile(d.lock.Path(), nil, 0o600); err != nil {
		return nil, errors.Join(err, os.RemoveAll(path))
	}
	_, _ = d.lock.TryLock() // On a file system without locks, removeAbandoned gets the same error and keeps the folder.
	return d, nil
}

func lockOf(dir string) *flock.Flock {
	return flock.New(filepath.Join(dir, lockFile), flock.SetFlag(os.O_RDWR))
}

// Remove deletes the folder and everything in it.
func (d *Dir) Remove() error { return errors.Join(d.lock.Close(), os.RemoveAll(d.Path)) }

// removeAbandoned reports no errors: an old folder must not keep a command from running, and the next call tries again.
func removeAbandoned(parent string) {
	entries, _ := os.ReadDir(parent)
	for _, e := range entries {
		if !e.IsDir() || !strings.HasPrefix(e.Name(), prefix) {
			continue
		}
		if info, err := e.Info(); err != nil || !isOwn(info) || time.Since(info.ModTime()) < minAge {
			continue
		}
		path := filepath.Join(parent, e.Name())
		d := &Dir{Path: path, lock: lockOf(path)}
		if locked, err := d.lock.TryLock(); locked || errors.Is(err, fs.ErrNotExist) {
			_ = d.Remove()
		}
	}
}

// File is a temporary file in a Dir of its own.
type File struct {
	*os.File
	dir *Dir
}

// NewFile creates an empty file below the system's temporary folder.
func NewFile(purpose string) (*File, error) {
	dir, err := New("", purpose)
	if err != nil {
		return nil, err
	}
	file, err := os.Create(filepath.Join(dir.Path, "data"))
	if err != nil {
		return nil, errors.Join(err, dir.Remove())
	}
	return &File{File: file, dir: dir}, nil
}

// Close closes and deletes the file.
func (f *File) Close() error { return errors.Join(f.File.Close(), f.dir.Remove()) }
