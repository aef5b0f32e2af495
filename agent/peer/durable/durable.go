// Package durable writes small files so that a crash leaves the old content or the new one, never a part,
// and so that a write that returned is on disk.
//
// It knows no format, locks nothing and is meant for files that fit in memory. Of two writers of one name
// the later rename stands.
package durable

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"idlegrid/agent/peer/failpoint"
	"idlegrid/jobs"
)

const tempPrefix = ".tmp-"

// TempName returns a name for what is half-made.
func TempName() string { return tempPrefix + rand.Text() }

// IsLeftOver reports whether a file of this name is one that a crash left behind: a person may have a .tmp-notes.
func IsLeftOver(name string) bool {
	word, is := strings.CutPrefix(name, tempPrefix)
	return is && len(word) == len(rand.Text()) && strings.Trim(word, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == ""
}

// SharedFolder makes a folder that everybody may look into, whatever the umask. One that is there stays as it is.
func SharedFolder(path string) error {
	_, missing := os.Stat(path)
	err := os.MkdirAll(path, 0o755) //nolint:gosec // that is what it is for
	if err == nil && missing != nil {
		err = os.Chmod(path, 0o755) //nolint:gosec // likewise
	}
	return err
}

// MaxJSON bounds the files of ReadJSON, in bytes.
const MaxJSON = 1 << 20

// ReadJSON decodes a small state file. A larger or malformed one gives an error of the kind Corrupt.
func ReadJSON(dir *os.Root, name string, into any) error {
	info, err := dir.Stat(name)
	if err != nil {
		return err
	}
	if info.Size() > MaxJSON {
		return jobs.Errorf(jobs.Corrupt, "%s in %s has %d bytes, expected at most %d", name, dir.Name(), info.Size(), MaxJSON)
	}
	data, err := dir.ReadFile(name)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, into); err != nil {
		return jobs.Errorf(jobs.Corrupt, "read %s in %s: %w", name, dir.Name(), err)
	}
	return nil
}

// WriteFile puts data under name in dir, replacing what is there. The permissions count for a new file and
// for a replaced one alike. After an error the old content stands and no temporary file is left; only a crash
// leaves one behind, named ".tmp-" and a random word, which may be deleted.
func WriteFile(dir *os.Root, name string, data []byte, perm fs.FileMode) error {
	return WriteStream(dir, name, perm, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

// WriteStream is WriteFile for content that is too large to hold in memory. The writer is not buffered.
func WriteStream(dir *os.Root, name string, perm fs.FileMode, write func(io.Writer) error) error {
	folder := path.Dir(name)
	temp := path.Join(folder, TempName())
	err := writeNew(dir, temp, perm, write)
	if err == nil {
		failpoint.Hit("durable.synced")
		err = RetryWhileOpen(func() error { return dir.Rename(temp, name) })
	}
	if err != nil {
		// The file may never have been made; the first error is the one that counts.
		err = errors.Join(err, IgnoreMissing(dir.Remove(temp)))
		return fmt.Errorf("write %s in %s: %w", name, dir.Name(), err)
	}
	failpoint.Hit("durable.renamed")
	if err := SyncFolder(dir, folder); err != nil {
		return fmt.Errorf("write %s in %s: %w", name, dir.Name(), err)
	}
	return nil
}

// writeNew makes a file and returns once the disk has it.
func writeNew(dir *os.Root, name string, perm fs.FileMode, write func(io.Writer) error) error {
	f, err := dir.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, perm)
	if err != nil {
		return err
	}
	err = write(f)
	if err == nil {
		failpoint.Hit("durable.written")
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// IgnoreMissing returns nil if err means that a file does not exist, and otherwise err.
func IgnoreMissing(err error) error { return jobs.Ignore(err, fs.ErrNotExist) }
