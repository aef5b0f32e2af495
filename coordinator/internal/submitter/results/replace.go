package results

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
)

// Staging returns the folder into which a job's results are downloaded before they replace those in dir. That is dir itself
// unless it holds the results of another job. Failures alone do not count, but a download that has begun in a staging folder
// continues there.
func Staging(dir string, job jobs.JobID) (string, error) {
	if old := labelOf(dir); old == (label{}) || old.Job == job.String() {
		return dir, nil
	}
	staging, err := filepath.Abs(filepath.Join(dir, "replacement-"+job.Short()))
	if err != nil || Holds(staging, jobs.Digest(job)) {
		return staging, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return "", fmt.Errorf("open the results folder: %w", err)
	}
	defer root.Close() // It is only read.
	if (&Folder{root: root}).holdsOnlyFailures() {
		return dir, nil
	}
	return staging, nil
}

// Replaceable is like Free, but also accepts a folder with the results of another job.
func Replaceable(dir string) error {
	if labelOf(dir) == (label{}) {
		return Free(dir)
	}
	f, err := lock(dir)
	if err != nil {
		return err
	}
	return f.release()
}

// ReplaceParent moves the results from a Staging folder into the folder that contains it, and deletes the results that were there.
// Other files stay. f then is that folder.
//
// The label changes before the new units move, so an interrupted call never leaves one job's units under another's label.
func (f *Folder) ReplaceParent() error {
	if err := f.Sync(); err != nil {
		return err
	}
	parent, err := lock(filepath.Dir(f.dir))
	if err != nil {
		return err
	}
	staging := filepath.Base(f.dir)
	parent.job = f.job
	err = errors.Join(f.Close(), parent.clear()) // Windows moves and removes nothing that is open.
	f.root, f.lock, f.dir = parent.root, parent.lock, parent.dir
	for _, name := range []string{jobFile, unitsFolder, indexFile, combinedFolder} {
		if _, missing := f.root.Lstat(filepath.Join(staging, name)); err == nil && (name != combinedFolder || missing == nil) {
			err = durable.RetryWhileOpen(func() error { return f.root.Rename(filepath.Join(staging, name), name) })
		}
	}
	if err != nil {
		return fmt.Errorf("move the new results from %s into %s: %w", staging, f.dir, err)
	}
	if err := SaveChanges(filepath.Join(f.dir, staging), f.job.Backups); err != nil {
		return err
	}
	return f.root.RemoveAll(staging)
}

// labelOf returns the label of a results folder, or the zero label for anything else. It creates nothing.
func labelOf(dir string) label {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return label{}
	}
	defer root.Close() // It was only read.
	found, err := (&Folder{root: root}).readLabel()
	if err != nil {
		return label{}
	}
	return found
}
