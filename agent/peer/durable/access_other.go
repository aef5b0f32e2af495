//go:build !windows

package durable

import "os"

// RetryWhileOpen calls change, which renames or deletes a file. Only Windows needs retries.
func RetryWhileOpen(change func() error) error { return change() }

// PrivateFolder creates a folder that other users cannot read. An existing folder stays as it is.
func PrivateFolder(path string) error { return os.MkdirAll(path, 0o700) }
