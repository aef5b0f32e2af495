package restart

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"idlegrid/jobs/manifest"
)

// Entries are the files, folders and globs of a job's restart_files.
type Entries []string

// Files lists the restart files that a unit has written, by their paths in the sandbox.
type Files map[string]File

// File is one version of a restart file.
type File struct {
	Name           string // as Entries name it
	Size, Modified int64
}

// Find calls found for the matching files and links in the folder dir. It skips unreadable ones, which a running program may
// just have deleted.
func (entries Entries) Find(fsys fs.FS, dir string, found func(name string, info fs.FileInfo)) {
	_ = fs.WalkDir(fsys, dir, func(path string, e fs.DirEntry, err error) error {
		name, isInside := strings.CutPrefix(path, dir+"/")
		switch {
		case err != nil || !isInside:
		case e.IsDir():
			if !slices.ContainsFunc(entries, func(entry string) bool { return mayMatchBelow(entry, name) }) {
				return fs.SkipDir
			}
		case slices.ContainsFunc(entries, func(entry string) bool { return matches(entry, name) }):
			if info, err := e.Info(); err == nil {
				found(name, info)
			}
		}
		return nil //nolint:nilerr // See above.
	})
}

// matches also lets a glob name folders, because programs number them: checkpoint-* covers checkpoint-500/state.
func matches(entry, name string) bool {
	return manifest.EntryMatches(entry, name) || manifest.EntryMatches(entry+"/**", name)
}

// mayMatchBelow reports false for a folder that need not be searched.
func mayMatchBelow(entry, dir string) bool {
	first, _, _ := strings.Cut(entry, "/")
	top, _, _ := strings.Cut(dir, "/")
	return first == "." || first == top || strings.Contains(first, "{") || doublestar.MatchUnvalidated(first, top)
}

// check returns an error unless each entry matches a file, and the files hold any data.
func (entries Entries) check(files Files) error {
	unmatched, size := slices.Clone(entries), int64(0)
	for _, f := range files {
		unmatched, size = slices.DeleteFunc(unmatched, func(entry string) bool { return matches(entry, f.Name) }), size+f.Size
	}
	switch {
	case len(unmatched) > 0:
		return fmt.Errorf("the unit wrote no file that matches %.80q; check the name, and how often the program saves", unmatched[0])
	case size == 0:
		return errEmpty
	}
	return nil
}
