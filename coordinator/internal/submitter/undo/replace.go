package undo

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
)

// Replace renames a complete temporary file. A file of that name passes on its permissions, and is saved unless its contents stay the
// same. After an error, the caller removes the temporary file.
func (b *Backups) Replace(temp, name string) error {
	isSame, err := inherit(temp, name)
	if err != nil {
		return err
	}
	var backup string
	if old, err := os.Lstat(name); err == nil && !old.IsDir() && !isSame {
		if backup, err = b.save(name, true); err != nil {
			return err
		}
	} else if durable.IgnoreMissing(err) != nil {
		return err
	}
	if err = durable.RetryWhileOpen(func() error { return os.Rename(temp, name) }); err != nil && backup != "" {
		return errors.Join(err, os.RemoveAll(backup)) // As a hard link, it would change with the file.
	}
	return err
}

// WriteFile is Replace for contents in memory. Like os.WriteFile, it follows a link, and can write to a device or pipe.
func (b *Backups) WriteFile(name string, data []byte) error {
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return os.WriteFile(name, data, 0o600)
	} else if resolved, err := filepath.EvalSymlinks(name); err == nil {
		name = resolved
	}
	temp := filepath.Join(filepath.Dir(name), durable.TempName())
	err := os.WriteFile(temp, data, TempPermissions(name, 0o666))
	if err == nil {
		err = b.Replace(temp, name)
	} else if _, missing := os.Stat(name); missing == nil && errors.Is(err, fs.ErrPermission) { // Only the folder may be read-only.
		if _, err = b.save(name, false); err == nil {
			err = os.WriteFile(name, data, 0o600)
		}
	}
	return errors.Join(err, durable.IgnoreMissing(os.Remove(temp)))
}

// TempPermissions returns the permissions with which to create a file for Replace. It stays private if it will get those of another.
func TempPermissions(name string, ifNew fs.FileMode) fs.FileMode {
	if _, err := os.Stat(name); err == nil {
		return ifNew & 0o700
	}
	return ifNew
}

// inherit gives a new file the group, permissions and access control list of the one that it replaces, if any. An executable file stays so.
// It reports whether both have the same contents.
func inherit(temp, name string) (isSame bool, err error) {
	old, err := os.Stat(name)
	if err != nil || !old.Mode().IsRegular() {
		return false, durable.IgnoreMissing(err)
	}
	now, err := os.Stat(temp)
	if err != nil {
		return false, err
	}
	if err := copyAccessList(temp, name); err != nil { // A list also sets the old mode.
		return false, jobs.WithHint(fmt.Errorf("%.200q stays, because its access control list cannot be kept: %w", name, err), "move that file away")
	}
	perm := old.Mode().Perm()
	if now.Mode()&0o100 != 0 && perm&0o100 == 0 {
		perm |= perm & 0o444 >> 2
	}
	oldGroup, _ := groupAndLinks(old)
	if group, _ := groupAndLinks(now); group != oldGroup && os.Chown(temp, -1, oldGroup) != nil {
		perm = perm&^0o070 | perm&0o007<<3 // The user is not in that group, and the user's own gets no more than everyone.
	}
	if perm != now.Mode().Perm() || perm != old.Mode().Perm() { // Some file systems have fixed permissions, and refuse any change.
		err = os.Chmod(temp, perm)
	}
	if err != nil || old.Size() != now.Size() {
		return false, err
	}
	oldDigest, oldErr := DigestOf(os.Open, name)
	digest, newErr := DigestOf(os.Open, temp)
	return digest == oldDigest && cmp.Or(oldErr, newErr) == nil, nil // An unreadable file counts as different.
}

// DigestOf returns the digest of a file's contents.
func DigestOf(open func(string) (*os.File, error), name string) (jobs.Digest, error) {
	r, err := open(name)
	if err != nil {
		return jobs.Digest{}, err
	}
	sum := sha256.New()
	_, err = io.Copy(sum, r)
	return jobs.Digest(sum.Sum(nil)), errors.Join(err, r.Close())
}
