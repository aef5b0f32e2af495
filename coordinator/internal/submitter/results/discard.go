package results

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"idlegrid/agent/peer/durable"
	"idlegrid/coordinator/internal/submitter/undo"
)

// SaveChanges saves the files that a user has added to a results folder or changed in it. Call it before deleting the whole folder.
func SaveChanges(dir string, backups *undo.Backups) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return durable.IgnoreMissing(err)
	}
	defer root.Close() // It is only read.
	return (&Folder{root: root, dir: dir, job: Job{Backups: backups}}).saveChanges(".")
}

// discard removes a file or folder, after saving the user's changes.
func (f *Folder) discard(name string) error {
	if err := f.saveChanges(name); err != nil {
		return err
	}
	return durable.RetryWhileOpen(func() error { return f.root.RemoveAll(name) })
}

// saveChanges saves everything at a path except intact results and the folder's own files.
func (f *Folder) saveChanges(name string) error {
	switch {
	case name == ".", name == unitsFolder:
		return durable.IgnoreMissing(f.eachEntry(name, func(e fs.DirEntry) error { return f.saveChanges(path.Join(name, e.Name())) }))
	case name == jobFile, name == indexFile, name == lockFile, durable.IsLeftOver(path.Base(name)), f.isIntact(name):
		return nil
	}
	return f.job.Backups.Save(filepath.Join(f.dir, name))
}

// isIntact reports whether a folder has a result as write has stored it, and nothing else.
func (f *Folder) isIntact(name string) bool {
	entries, err := fs.ReadDir(f.root.FS(), name)
	if err != nil || slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return !slices.Contains([]string{stdoutFile, stderrFile, metaFile, renamesFile, outFolder}, e.Name())
	}) {
		return false
	}
	_, _, err = f.read(name)
	return err == nil
}
