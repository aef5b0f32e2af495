package durable

import (
	"errors"
	"os"
	"path/filepath"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// RetryWhileOpen calls change, which renames or deletes a file. Windows refuses that while another program, such as a virus
// scanner, has the file open, so change is retried for about four seconds.
func RetryWhileOpen(change func() error) error {
	for delay := time.Millisecond; ; delay *= 2 {
		err := change()
		open := errors.Is(err, windows.ERROR_SHARING_VIOLATION) || errors.Is(err, windows.ERROR_ACCESS_DENIED)
		if !open || delay > 4*time.Second {
			return err
		}
		time.Sleep(delay)
	}
}

// PrivateFolder creates a folder that only this user, the system and administrators can read. By default, every user can
// read a folder in ProgramData. An existing folder stays as it is.
func PrivateFolder(path string) error {
	if isFolder(path) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(filepath.Clean(path)), 0o700); err != nil {
		return err
	}
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return err
	}
	access, err := windows.SecurityDescriptorFromString("D:P(A;OICI;FA;;;SY)(A;OICI;FA;;;BA)(A;OICI;FA;;;" + user.User.Sid.String() + ")")
	if err != nil {
		return err
	}
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return err
	}
	attributes := windows.SecurityAttributes{SecurityDescriptor: access}
	attributes.Length = uint32(unsafe.Sizeof(attributes))
	if err := windows.CreateDirectory(name, &attributes); err != nil && !isFolder(path) { // Another process may have just created it.
		return &os.PathError{Op: "mkdir", Path: path, Err: err}
	}
	return nil
}

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// IsDiskFull reports whether an error means that the disk is full.
func IsDiskFull(err error) bool {
	return errors.Is(err, windows.ERROR_DISK_FULL) || errors.Is(err, windows.ERROR_HANDLE_DISK_FULL)
}
