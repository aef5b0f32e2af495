package undo

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

// Backups replaces and removes the user's files for one command, and saves their old contents first. If that fails, the file stays.
// A backup has its file's path relative to the current folder or, for a file elsewhere, its absolute path.
//
// The zero value is ready for use. Its methods may be called concurrently.
type Backups struct {
	// Notify receives the name of the backups' folder when that is created. It is optional.
	Notify func(notice.Notice)

	mu    sync.Mutex // guards the fields below
	dir   string
	saved int
}

// Saved returns the backups' folder and their number.
func (b *Backups) Saved() (dir string, files int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.dir, b.saved
}

// Save makes a backup of a file, or of a folder's files, that the caller is about to delete or to replace by a rename.
// It does nothing if there is none.
func (b *Backups) Save(name string) error {
	return filepath.WalkDir(name, func(file string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			_, err = b.save(file, true)
		}
		return durable.IgnoreMissing(err)
	})
}

// Remove saves and deletes a file, or a folder with its contents.
func (b *Backups) Remove(name string) error {
	if err := b.Save(name); err != nil {
		return err
	}
	return durable.RetryWhileOpen(func() error { return os.RemoveAll(name) })
}

// save returns the path of a file's new backup. Its error is never fs.ErrNotExist, which callers would take for a missing file.
func (b *Backups) save(name string, mayLink bool) (string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	backup, err := b.newPath(name)
	if err == nil {
		err = cmp.Or(linkOrCopy(name, backup, mayLink), os.Chtimes(b.dir, time.Time{}, time.Now())) // The week starts at the last backup.
	}
	if err != nil {
		return "", jobs.WithHint(fmt.Errorf("%.200q stays, because its old contents cannot be saved: %s", name, err.Error()),
			"move that file away, or make room in your cache folder; on Linux, XDG_CACHE_HOME selects another one")
	}
	return backup, nil
}

// newPath returns a free path for a backup, and creates its folder. Further versions of a file get a number.
func (b *Backups) newPath(name string) (_ string, err error) {
	if b.dir == "" {
		if b.dir, err = newEntry(backupsFolder); err != nil {
			return "", err
		} else if b.Notify != nil {
			b.Notify(notice.Infof("the old versions of replaced files are kept for a week in %s", b.dir))
		}
	}
	current, currentErr := os.Getwd()
	name, err = filepath.Abs(name)
	if relative, err := filepath.Rel(current, name); cmp.Or(currentErr, err) == nil && filepath.IsLocal(relative) {
		name = relative
	}
	volume := filepath.VolumeName(name)
	backup := filepath.Join(b.dir, strings.NewReplacer(":", "", "?", "").Replace(volume), name[len(volume):])
	b.saved++
	if _, err := os.Lstat(backup); err == nil {
		backup = fmt.Sprintf("%s.~%d~", backup, b.saved)
	}
	return backup, cmp.Or(err, os.MkdirAll(filepath.Dir(backup), 0o700))
}

// linkOrCopy copies a file that is on another file system, or that could be changed through another name. Without mayLink,
// it copies every file, for a caller that overwrites it in place.
func linkOrCopy(name, backup string, mayLink bool) error {
	info, err := os.Lstat(name)
	if err != nil {
		return err
	} else if to, err := os.Readlink(name); err == nil {
		return os.WriteFile(backup, []byte("a link to "+to+"\n"), 0o600) // Windows lets few users create links.
	} else if _, links := groupAndLinks(info); mayLink && links == 1 && os.Link(name, backup) == nil || info.Mode().Type()&^fs.ModeIrregular != 0 {
		return nil // A pipe or socket has no contents.
	}
	from, err := os.Open(name)
	if err != nil {
		return err
	}
	defer from.Close() // It is only read.
	to, err := os.OpenFile(backup, os.O_WRONLY|os.O_CREATE|os.O_EXCL, info.Mode().Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	if err = cmp.Or(err, to.Sync(), to.Close()); err != nil {
		return errors.Join(err, os.Remove(backup))
	}
	return os.Chtimes(backup, time.Time{}, info.ModTime())
}
