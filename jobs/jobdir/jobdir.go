// Package jobdir reads the files in a job's folder. Nothing outside that folder can be reached, except through links into the folders
// that the submitter has allowed. No other path is accessed, not even to see whether it exists: on Windows, that would log in to any
// server that a link names.
//
// Errors about a file are made by jobs.Fault, and read as the rest of a sentence that starts with its path.
package jobdir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// Dir is an open folder of a job.
type Dir struct {
	Path string

	job     *os.Root
	folders func() ([]Allowed, error)     // the job's folder first
	top     func() ([]fs.DirEntry, error) // the entries of the job's folder, which several steps search
	last    atomic.Pointer[openedFolder]  // the parent of the last path; nil at first
}

// Open opens a job's folder.
func Open(dir string, allowed []Allowed) (*Dir, error) {
	job, err := os.OpenRoot(dir)
	if err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "open the job's folder: %w", err)
	}
	return &Dir{
		Path: dir, job: job,
		folders: sync.OnceValues(func() ([]Allowed, error) {
			own, err := resolveFolder(dir)
			return append([]Allowed{own}, allowed...), err
		}),
		top: sync.OnceValues(func() ([]fs.DirEntry, error) { return listRoot(job) }),
	}, nil
}

// Close has no error to return, because nothing was written.
func (d *Dir) Close() { _, _ = d.last.Swap(nil).close(), d.job.Close() }

// Stat describes an entry of any kind. Its errors are those of package os.
func (d *Dir) Stat(name string) (fs.FileInfo, error) { return inRoot(d, name, (*os.Root).Stat) }

// outsideHint is for a path outside the job's folder. Windows users can make a junction without administrator rights.
const outsideHint = "name it through a link in the job's folder (ln -s DIR data; on Windows, mklink /J data DIR) and pass --allow DIR, " +
	"or move job.yaml to the files"

// CleanPath checks how a path is written, not what is there.
func CleanPath(p string) (string, error) {
	clean := path.Clean(p)
	switch {
	case p == "":
		return "", jobs.Fault("is an empty path", "")
	case path.IsAbs(p) || strings.HasPrefix(p, `\\`) || len(p) > 2 && (p[1:3] == ":/" || p[1:3] == `:\`):
		return "", jobs.Fault("is an absolute path", outsideHint)
	case strings.ContainsRune(p, '\\'):
		return "", jobs.Fault("has a backslash", "separate folders by /")
	case clean == ".." || strings.HasPrefix(clean, "../"):
		return "", jobs.Fault("leaves the job's folder", "pass --root with a folder above that contains it, or "+outsideHint)
	case clean != "." && !manifest.IsValidPath(clean):
		return "", jobs.Fault(fmt.Sprintf("is no path that works everywhere: at most %d bytes, none invisible", manifest.MaxPath), "")
	}
	return clean, nil
}

// Check returns nil if name is a regular file that is not too large.
func (d *Dir) Check(name string) error {
	_, err := d.StatFile(name)
	return err
}

// IsFolder reports whether a path leads to a folder.
func (d *Dir) IsFolder(name string) bool {
	info, err := d.Stat(name)
	return err == nil && info.IsDir()
}

// Read returns the content of a file of at most limit bytes.
func (d *Dir) Read(name string, limit int64) ([]byte, error) {
	data, err := d.Head(name, limit+1)
	if int64(len(data)) > limit {
		return nil, jobs.Fault(fmt.Sprintf("has more than %d MiB", limit>>20), "put its data into input files")
	}
	return data, err
}

// Head returns the first n bytes of a file.
func (d *Dir) Head(name string, n int64) ([]byte, error) {
	r, err := d.Open(name)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	data, err := io.ReadAll(io.LimitReader(r, n))
	if err != nil {
		return nil, Unreadable(err)
	}
	return data, nil
}

// StatFile is Check that also describes the file.
func (d *Dir) StatFile(name string) (fs.FileInfo, error) {
	info, err := d.statAnySize(name)
	if err != nil {
		return nil, err
	}
	return info, manifest.CheckSize(info.Size(), manifest.MaxSplitFile)
}

func (d *Dir) statAnySize(name string) (fs.FileInfo, error) {
	info, err := d.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, jobs.Fault("does not exist", "paths are relative to the folder of job.yaml")
	case err != nil:
		return nil, Unreadable(err)
	case info.IsDir():
		return nil, jobs.Fault("is a folder, expected a file", "")
	case !info.Mode().IsRegular():
		return nil, jobs.Fault("is no regular file", "")
	}
	return info, nil
}

// Open opens a regular file.
func (d *Dir) Open(name string) (*os.File, error) {
	f, info, err := d.OpenAnySize(name)
	if err != nil {
		return nil, err
	}
	if err := manifest.CheckSize(info.Size(), manifest.MaxSplitFile); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// OpenAnySize is Open for a file that may be too large to be sent whole.
func (d *Dir) OpenAnySize(name string) (*os.File, fs.FileInfo, error) {
	info, err := d.statAnySize(name)
	if err != nil {
		return nil, nil, err
	}
	f, err := inRoot(d, name, (*os.Root).Open)
	if err != nil {
		return nil, nil, Unreadable(err)
	}
	return f, info, nil
}

// Reopen is OpenAnySize for a file that has been checked before, so it need not be checked before it is opened. The flag keeps
// a named pipe that has replaced it from blocking, and saves package os four system calls.
func (d *Dir) Reopen(name string) (*os.File, fs.FileInfo, error) {
	f, err := inRoot(d, name, func(root *os.Root, name string) (*os.File, error) {
		return root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	})
	if err == nil {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return f, info, nil
		}
		_ = f.Close() // It was not even read.
	}
	return d.OpenAnySize(name) // It explains the fault, or waits for a file server's lease.
}

// Unreadable turns an error of the file system into a jobs.Fault.
func Unreadable(err error) error {
	if outside, ok := errors.AsType[*outsideLinkError](err); ok {
		return outside.fault()
	}
	return jobs.Fault("cannot be read: "+Cause(err), "")
}

// Cause drops the operation and path that a message about a file already has.
func Cause(err error) string {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		err = e.Err
	}
	return err.Error()
}
