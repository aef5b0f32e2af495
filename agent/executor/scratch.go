package executor

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/gofrs/flock"

	"idlegrid/agent/executor/internal/sandbox"
)

const scratchLock = "idlegrid.lock"

// scratch is a pool's private folder for working files. It is locked while the pool lives, so that a later pool can
// tell the folders of killed processes and delete them.
type scratch struct {
	parent string // empty: the system's temporary folder, which the system cleans
	log    *slog.Logger

	mu   sync.Mutex
	path string
	lock *flock.Flock
}

// dir returns the folder, which it creates on first use.
func (s *scratch) dir() (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.path == "" {
		if err := s.create(); err != nil {
			return "", fmt.Errorf("create the folder for the units' working files: %w", err)
		}
	}
	return s.path, nil
}

func (s *scratch) create() error {
	parent, err := filepath.Abs(cmp.Or(s.parent, os.TempDir()))
	if err != nil {
		return err
	}
	if s.parent != "" {
		if err := os.MkdirAll(parent, 0o700); err != nil {
			return err
		}
		turn := flock.New(filepath.Join(parent, scratchLock)) // no sweep may see a new folder before it is locked
		if err := turn.Lock(); err != nil {
			return err
		}
		defer turn.Close()
		s.warn(sweepScratch(parent))
	}
	if parent, err = filepath.EvalSymlinks(parent); err != nil { // the self-test needs the real path
		return err
	}
	path, err := sandbox.NewParent(parent)
	if err != nil {
		return err
	}
	s.lock = flock.New(filepath.Join(path, scratchLock))
	if err := s.lock.Lock(); err != nil {
		return errors.Join(err, os.RemoveAll(path))
	}
	s.path = path
	return nil
}

func sweepScratch(parent string) error {
	entries, err := os.ReadDir(parent)
	for _, e := range entries {
		if !e.IsDir() || !strings.HasPrefix(e.Name(), sandbox.ParentPrefix) {
			continue
		}
		lock := flock.New(filepath.Join(parent, e.Name(), scratchLock))
		abandoned, lockErr := lock.TryLock()
		if err = errors.Join(err, lockErr, lock.Close()); abandoned {
			err = errors.Join(err, sandbox.RemoveAbandoned(filepath.Join(parent, e.Name())))
		}
	}
	return err
}

func (s *scratch) remove() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.path != "" {
		s.warn(errors.Join(s.lock.Close(), sandbox.RemoveTree(s.path)))
		s.path = ""
	}
}

func (s *scratch) warn(err error) {
	if err != nil {
		s.log.Warn("cannot delete the working files of units", slog.Any("error", err))
	}
}
