//go:build linux || windows

package sandbox

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"idlegrid/agent/executor/internal/restart"
	"idlegrid/jobs"
)

// draft describes a provisional copy, which is not yet known to hold a complete save.
type draft struct {
	files   restart.Files
	content jobs.Digest     // of the restart file, if there is only one
	isOpen  map[string]bool // see inventory
	cpu     time.Duration
}

func (r *restartRun) draftPath() string { return r.paths.saved + ".draft" }

func (r *restartRun) removeDraft() error { return RemoveTree(r.draftPath()) }

// Copy implements restart.Unit.
func (r *restartRun) Copy(files restart.Files) error {
	r.draft = draft{files: files}
	return r.withClosedFiles(r.writeDraft)
}

// ConfirmUnchanged implements restart.Unit. A program may write a step's results after its restart files, and would not write them
// again when it resumes. The copy is therefore renewed if a file has appeared or was finished since.
func (r *restartRun) ConfirmUnchanged() error {
	return r.withClosedFiles(func(now *inventory) error {
		for path, isOpen := range now.isOpen {
			if wasOpen, existed := r.draft.isOpen[path]; !existed || wasOpen && !isOpen {
				return r.writeDraft(now)
			}
		}
		return nil
	})
}

// ConfirmRewritten implements restart.Unit. It refuses a copy with half of a file that the program has finished since.
func (r *restartRun) ConfirmRewritten() error {
	return r.whilePaused(func() error {
		for path, wasOpen := range r.draft.isOpen {
			if !wasOpen {
				continue
			}
			if isOpen, err := r.isOpenForWriting(path); err != nil || !isOpen {
				return restart.ErrChanging
			}
		}
		if content, err := r.digestOnlyFile(); err != nil || content == r.draft.content {
			return restart.ErrChanging
		}
		return nil
	})
}

// withClosedFiles pauses the command, and calls use if the draft's restart files are unchanged and not open for writing.
func (r *restartRun) withClosedFiles(use func(*inventory) error) error {
	return r.whilePaused(func() error {
		if err := r.checkUnchanged(); err != nil {
			return err
		}
		now, err := r.takeInventory()
		if err != nil {
			return err
		}
		for path, f := range r.draft.files {
			if now.isOpen[path] {
				return fmt.Errorf("the program keeps %.80q open for writing, so a copy could be half-written; it must close the file after each save", f.Name)
			}
		}
		if err := use(now); err != nil {
			return err
		}
		return r.checkUnchanged()
	})
}

func (r *restartRun) checkUnchanged() error {
	if files, _ := r.Scan(); !maps.Equal(files, r.draft.files) {
		return restart.ErrChanging
	}
	return nil
}

// whilePaused calls do while no process of the unit runs and all its output has been forwarded. After an error the draft is gone.
func (r *restartRun) whilePaused(do func() error) error {
	resume, err := r.command.pause()
	if err == nil {
		r.fault = r.command.drain()
		err = cmp.Or(do(), r.command.checkPaused())
	}
	if r.fault = errors.Join(r.fault, resume()); err != nil {
		r.fault = errors.Join(r.fault, r.removeDraft())
	}
	if e, ok := errors.AsType[*os.PathError](err); ok { // The submitter must not learn this PC's folders.
		return fmt.Errorf("cannot copy %.80q: %w", filepath.Base(e.Path), e.Err)
	}
	return err
}

func (r *restartRun) writeDraft(now *inventory) (err error) {
	r.draft.isOpen, r.draft.cpu = now.isOpen, r.command.cpu()
	if len(r.draft.files) == 1 {
		if r.draft.content, err = r.digestOnlyFile(); err != nil {
			return err
		}
	}
	f, err := os.Create(r.draftPath())
	if err != nil {
		return err
	}
	return cmp.Or(writeEntries(f, r.identity(), now.entries, io.Discard), f.Close())
}

// digestOnlyFile hashes the draft's only restart file as it is now, up to its size in the draft. A link has no content.
func (r *restartRun) digestOnlyFile() (jobs.Digest, error) {
	sum := sha256.New()
	for path, version := range r.draft.files {
		if _, isRegular := r.draft.isOpen[path]; !isRegular {
			continue
		}
		f, err := r.open(path)
		if err != nil {
			return jobs.Digest{}, err
		}
		_, err = io.Copy(sum, io.LimitReader(f, version.Size))
		if err := errors.Join(err, f.Close()); err != nil {
			return jobs.Digest{}, err
		}
	}
	return jobs.Digest(sum.Sum(nil)), nil
}

// open does not block if the unit has replaced the file by a named pipe.
func (r *restartRun) open(path string) (*os.File, error) {
	return r.root.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
}

// Open implements fs.FS. Listing a folder of r.root.FS would block if the unit has just replaced it by a named pipe.
func (r *restartRun) Open(path string) (fs.File, error) { return r.open(path) }

func (r *restartRun) isOpenForWriting(path string) (bool, error) {
	f, err := r.open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	return hasWriter(f)
}
