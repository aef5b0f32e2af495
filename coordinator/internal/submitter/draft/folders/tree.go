package folders

import (
	"io/fs"
	"path"
	"slices"
	"strings"
)

// List returns a folder's entries in any order, or at most limit of them if that is positive. An unreadable folder has none: the job
// may be stored beside folders of other users.
func List(fsys fs.FS, dir string, limit int) (entries []fs.DirEntry) {
	f, err := fsys.Open(dir)
	if err != nil {
		return nil
	}
	defer f.Close() // It is only read.
	if folder, ok := f.(fs.ReadDirFile); ok {
		entries, _ = folder.ReadDir(limit) // See above.
	}
	return entries
}

func isFolder(fsys fs.FS, name string) bool {
	info, err := fs.Stat(fsys, name)
	return err == nil && info.IsDir()
}

// IsEmpty reports whether a folder has at most a few hidden entries, such as .gitkeep, and __pycache__.
func IsEmpty(fsys fs.FS, dir string) bool {
	const few = 8
	entries := List(fsys, dir, few)
	return len(entries) < few && !slices.ContainsFunc(entries, IsContent)
}

// IsContent reports whether an entry keeps its folder from being empty.
func IsContent(e fs.DirEntry) bool {
	return !strings.HasPrefix(e.Name(), ".") && e.Name() != "__pycache__"
}

// HoldsResults reports whether a folder is a results folder of gridctl.
func HoldsResults(fsys fs.FS, dir string) bool {
	job, err := fs.Stat(fsys, path.Join(dir, "job.json"))
	return err == nil && job.Mode().IsRegular() && isFolder(fsys, path.Join(dir, "units"))
}

// isToolFolder reports whether a folder belongs to a tool, which creates it when needed. The prefix is that of the temporary folders of
// every version of gridctl parallel.
func isToolFolder(name string) bool {
	return slices.Contains([]string{"__pycache__", ".git", ".hg", ".svn"}, name) || strings.HasPrefix(name, "parallel-results-")
}

// IsEnvironment reports whether a folder holds installed packages, and so has thousands of subfolders.
func IsEnvironment(fsys fs.FS, dir string) bool {
	_, err := fs.Stat(fsys, path.Join(dir, "pyvenv.cfg"))
	return err == nil || path.Base(dir) == "node_modules" || isFolder(fsys, path.Join(dir, "conda-meta"))
}

// TemporaryResultsPrefix starts the names of the folders that gridctl parallel uses while it runs, and leaves after a failure.
// They are not part of the project. They are skipped by name alone, so the prefix must be one that users do not choose.
const TemporaryResultsPrefix = "parallel-results-gridctl-"

// IsTemporary reports whether a folder's name starts with TemporaryResultsPrefix.
func IsTemporary(dir string) bool { return strings.HasPrefix(path.Base(dir), TemporaryResultsPrefix) }
