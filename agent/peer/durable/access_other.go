//go:build !windows

package durable

import (
	"errors"
	"os"
	"syscall"
)

// RetryWhileOpen calls change, which renames or deletes a file. Only Windows needs retries.
func RetryWhileOpen(change func() error) error { return change() }

// PrivateFolder creates a folder that other users cannot read. An existing folder stays as it is.
func PrivateFolder(path string) error { return os.MkdirAll(path, 0o700) }

// IsDiskFull reports whether an error means that the disk or a quota is exhausted.
func IsDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
