// Package undo keeps, in the user's cache folder, the data that a later command could otherwise destroy:
//
//	idlegrid/replaced/TIME-N/   the old contents of the files that one command has replaced or removed; see Backups
//	idlegrid/output/TIME-N/     the standard output of one delivery; see Output
//
// Both are private to the user, and are kept for at least a week. Only the output has a size limit, of 1 GiB and 1,000 deliveries.
//
// The clock may be wrong, so Prune deletes an entry only if that was already a week old at the previous check, at least a day earlier.
// A date that is ahead therefore deletes nothing early, if it is corrected within a day or before the second day of use.
package undo

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"idlegrid/agent/peer/durable"
)

const (
	backupsFolder = "replaced"
	outputFolder  = "output"
	// checkFile has the time of the last check for old entries as its modification time.
	checkFile = "pruned"

	checkInterval = 24 * time.Hour
	keptFor       = 7 * 24 * time.Hour
)

func cachePath(name string) (string, error) {
	cache, err := os.UserCacheDir()
	return filepath.Join(cache, "idlegrid", name), err
}

// newEntry creates a folder that no other process uses.
func newEntry(kind string) (string, error) {
	dir, err := cachePath(kind)
	if err == nil {
		err = durable.PrivateFolder(dir)
	}
	if err != nil {
		return "", err
	}
	return os.MkdirTemp(dir, time.Now().Format("20060102-150405-"))
}

// entriesOf returns the paths of one kind's entries. A folder that cannot be found or read has none.
func entriesOf(kind string) (paths []string) {
	if dir, err := cachePath(kind); err == nil {
		entries, _ := os.ReadDir(dir)
		for _, e := range entries {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths
}

// Prune deletes the entries that have been kept long enough.
func Prune() (err error) {
	entries, now := append(entriesOf(backupsFolder), entriesOf(outputFolder)...), time.Now()
	check, _ := cachePath(checkFile) // Without a cache folder there are no entries.
	if len(entries) == 0 {
		return nil
	}
	if last, statErr := os.Stat(check); statErr == nil && last.ModTime().Before(now) {
		if now.Sub(last.ModTime()) < checkInterval {
			return nil
		}
		for _, entry := range entries {
			if info, statErr := os.Lstat(entry); statErr == nil && last.ModTime().Sub(info.ModTime()) > keptFor {
				err = errors.Join(err, os.RemoveAll(entry))
			}
		}
	}
	return errors.Join(err, os.WriteFile(check, nil, 0o600), os.Chtimes(check, now, now))
}
