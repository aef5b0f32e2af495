//go:build linux || darwin

package service

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
)

// giveState makes the state folder and all in it a user's. What is not there needs no owner.
func (s Service) giveState(name string) error {
	who, err := user.Lookup(name)
	if err != nil {
		return err
	}
	uid, err := strconv.Atoi(who.Uid)
	if err != nil {
		return err
	}
	gid, err := strconv.Atoi(who.Gid)
	if err != nil {
		return err
	}
	dir, err := os.OpenRoot(s.State)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := errors.Join(give(dir, uid, gid), dir.Close()); err != nil {
		return fmt.Errorf("give %s to %s: %w", s.State, name, err)
	}
	return nil
}

// KeepOwner gives what root wrote into a state folder to the folder's owner, who may be a service's user: systemd does so
// only where the folder itself is another's.
func KeepOwner(dir *os.Root) error {
	if os.Geteuid() != 0 {
		return nil
	}
	info, err := dir.Stat(".")
	if err != nil {
		return err
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return fmt.Errorf("%s: its owner is not known", dir.Name())
	}
	if stat.Uid == 0 {
		return nil
	}
	return give(dir, int(stat.Uid), int(stat.Gid))
}

// MayRun returns an error where root runs a daemon in the state folder of another user, who could not read afterwards what
// root wrote.
func MayRun(state string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	info, err := os.Stat(state)
	if err != nil {
		return err
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && stat.Uid != 0 {
		return jobs.WithHint(jobs.Errorf(jobs.Denied, "state folder %s belongs to user %d, who could not use files that root writes there", state, stat.Uid),
			"use the start command for a service, or run this as that user: sudo -u '#%d' …", stat.Uid)
	}
	return nil
}

// give makes a folder and all in it a user's. A running daemon may delete files meanwhile.
func give(dir *os.Root, uid, gid int) error {
	return fs.WalkDir(dir.FS(), ".", func(path string, _ fs.DirEntry, err error) error {
		if err == nil {
			err = dir.Lchown(path, uid, gid)
		}
		return durable.IgnoreMissing(err)
	})
}

// trusted returns an error unless every user can run a program and only root can replace it: the service would be
// whatever somebody else put there.
func trusted(program string) error {
	for path := program; ; path = filepath.Dir(path) {
		info, err := os.Lstat(path)
		if err != nil {
			return err
		}
		stat, ok := info.Sys().(*syscall.Stat_t)
		if !ok || stat.Uid != 0 || info.Mode()&0o002 != 0 || info.Mode()&0o001 == 0 {
			return jobs.WithHint(jobs.Errorf(jobs.Denied, "%s must be owned by root, accessible to all users and not writable by them", path),
				"install -m 755 %s /usr/local/bin/, and run it from there", program)
		}
		if path == filepath.Dir(path) {
			return nil
		}
	}
}

// passable returns an error unless another user gets through a folder, as far as it is there.
func passable(folder string) error {
	for path := folder; path != filepath.Dir(path); path = filepath.Dir(path) {
		info, err := os.Stat(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if info.Mode()&0o001 == 0 {
			return jobs.WithHint(jobs.Errorf(jobs.Denied, "the service's user cannot enter %s (mode %#o)", path, info.Mode().Perm()),
				"chmod o+x %s", path)
		}
	}
	return nil
}
