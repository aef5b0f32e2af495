package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"idlegrid/agent/peer/durable"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
)

// excluded are the patterns of the paths that a backup leaves out, beside temporary files. Everything else is included.
var excluded = []string{
	"addresses.json", // describes the running process
	"blobs/*.tmp",    // an upload in progress
	"lost+found",     // if the state folder is a mount point
	"blobs/lost+found",
}

func isExcluded(name string) bool {
	return isWorkName(name) || durable.IsLeftOver(path.Base(name)) || matchesAny(excluded, name)
}

func matchesAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, err := path.Match(pattern, name)
		return matches && err == nil
	})
}

// Source is a state folder to back up.
type Source struct {
	Dir *os.Root
	// Snapshot asks the coordinator that runs on the folder to call the function Snapshot.
	Snapshot func(context.Context) (folder string, err error)
}

// Write writes a backup, whether or not the coordinator is running. The databases are copied first, so the other files are at
// least as recent: every job in the records has its blobs, unless it ended meanwhile.
func (s Source) Write(ctx context.Context, to io.Writer) (Summary, error) {
	authority, err := openGrid(s.Dir)
	if err != nil {
		return Summary{}, err
	}
	buffered := bufio.NewWriterSize(to, 1<<16)
	w, err := newWriter(buffered, Header{Format: format, Created: time.Now().UTC().Truncate(time.Second), Grid: identity.GridID(authority.Root())})
	if err == nil {
		err = s.addDatabases(ctx, w)
	}
	if err == nil {
		err = s.addOtherFiles(ctx, w)
	}
	if err == nil {
		_, err = openGrid(s.Dir) // Files that disappear are skipped, so check that the folder was not deleted meanwhile.
	}
	if err == nil {
		err = w.finish()
	}
	if err != nil {
		return Summary{}, err
	}
	return w.summary, buffered.Flush()
}

// openGrid checks that a folder has the keys of a coordinator.
func openGrid(dir *os.Root) (*identity.Authority, error) {
	if _, err := identity.LoadKey(dir); err != nil {
		return nil, err
	}
	return identity.Open(dir)
}

func (s Source) addDatabases(ctx context.Context, w *writer) (err error) {
	release, running, err := records.Hold(filepath.Join(s.Dir.Name(), RecordsFile))
	if err != nil {
		return err
	}
	folder := "."
	if running {
		if folder, err = s.Snapshot(ctx); err != nil {
			return err
		}
		if !isWorkName(folder) {
			return jobs.Errorf(jobs.Internal, "the coordinator reports its snapshot in %q", folder)
		}
		release = func() error { return s.Dir.RemoveAll(folder) }
	}
	defer func() { err = errors.Join(err, release()) }()
	for _, name := range databases {
		err := s.addFile(ctx, w, path.Join(folder, name), name)
		if err != nil && (running || !errors.Is(err, fs.ErrNotExist)) { // A coordinator that has never run has none.
			return err
		}
	}
	return nil
}

func (s Source) addOtherFiles(ctx context.Context, w *writer) error {
	return fs.WalkDir(s.Dir.FS(), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
		case isExcluded(name) && e.IsDir():
			return fs.SkipDir
		case isExcluded(name), e.IsDir(), slices.Contains(databases, name):
		default:
			err = s.addFile(ctx, w, name, name)
		}
		return durable.IgnoreMissing(err) // The coordinator has deleted it since the folder was listed.
	})
}

// addFile adds the file at source under a name. It follows a link that stays inside the state folder.
func (s Source) addFile(ctx context.Context, w *writer, source, name string) error {
	info, err := s.Dir.Stat(source)
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s is not a regular file", source)
	}
	if err != nil {
		return jobs.WithHint(err, "a backup includes all of %s: replace a link with its target or a mount, and move other special files away", s.Dir.Name())
	}
	f, err := s.Dir.Open(source)
	if err != nil {
		return err
	}
	defer f.Close()                       // only read
	if info, err = f.Stat(); err != nil { // The file may have been replaced.
		return err
	}
	return w.add(entry{name, info.Size(), info.ModTime(), interruptible{ctx.Err, f}})
}

// interruptible is a reader that fails once a context has ended.
type interruptible struct {
	ended func() error
	io.Reader
}

// Read implements io.Reader.
func (r interruptible) Read(p []byte) (int, error) {
	if err := r.ended(); err != nil {
		return 0, &fs.PathError{Op: "read", Path: "backup", Err: err}
	}
	return r.Reader.Read(p)
}
