package flush

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/windows"

	"idlegrid/agent/peer/durable"
)

// errNoFlush is the error of a file system that does not support flushing.
const errNoFlush = windows.ERROR_INVALID_FUNCTION

// errNoHandle is the error of a standard stream that the process was started without.
const errNoHandle = windows.ERROR_INVALID_HANDLE

// writtenBackAfter is the age at which a file is assumed to be on disk. Windows starts to write cached data within seconds.
const writtenBackAfter = 2 * time.Minute

// Only an administrator may flush a whole volume.
func native() Method { return Method{File: (*os.File).Sync} }

// openFile asks for write access, which a flush needs. Windows refuses that if the file is read-only, or open in a program such as Excel.
// It returns nil for such a file if that is old enough to need no flush.
func openFile(root *os.Root, name string, info fs.FileInfo) (file *os.File, err error) {
	err = durable.RetryWhileOpen(func() (err error) {
		file, err = root.OpenFile(name, os.O_WRONLY, 0)
		switch {
		case !isRefusal(err):
		case time.Since(info.ModTime()) > writtenBackAfter:
			return nil
		case info.Mode()&0o200 == 0:
			file, err = openReadOnly(root, name, info.Mode())
		}
		return err
	})
	if errors.Is(err, windows.ERROR_SHARING_VIOLATION) {
		err = fmt.Errorf("close the programs that use %s: %w", name, err)
	}
	return file, err
}

// openReadOnly opens a read-only file for writing. The handle keeps its access after the attribute is restored.
func openReadOnly(root *os.Root, name string, mode fs.FileMode) (*os.File, error) {
	if err := root.Chmod(name, mode|0o200); err != nil {
		return nil, err
	}
	file, openErr := root.OpenFile(name, os.O_WRONLY, 0)
	err := root.Chmod(name, mode)
	if err != nil && openErr == nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, errors.Join(openErr, err)
}

func isRefusal(err error) bool {
	return errors.Is(err, windows.ERROR_SHARING_VIOLATION) || errors.Is(err, windows.ERROR_ACCESS_DENIED)
}

// isGone excludes an unreachable share, which Go also reports as fs.ErrNotExist.
func isGone(err error) bool {
	return errors.Is(err, fs.ErrNotExist) && !errors.Is(err, windows.ERROR_BAD_NETPATH)
}

// openFolder returns nil, because Windows commits a file's metadata with the file.
func openFolder(*os.Root, string) (*os.File, error) { return nil, nil }

func deviceOf(fs.FileInfo) uint64 { return 0 }
