package folders

import (
	"iter"
	"path"
	"strings"
)

// AddWithParents adds a folder and its parents to a set that only this function fills. The path is clean and relative, and "." is never added.
func AddWithParents(set map[string]bool, dir string) {
	for dir != "." && dir != "" && !set[dir] {
		set[dir] = true
		dir = dir[:max(strings.LastIndexByte(dir, '/'), 0)]
	}
}

// IsInside reports whether a set has a clean path or one of its parents.
func IsInside(name string, set map[string]bool) bool {
	for !set[name] && name != path.Dir(name) {
		name = path.Dir(name)
	}
	return set[name]
}

// ParentsOf returns the folders that have one of some files at any depth.
func ParentsOf(files ...iter.Seq[string]) map[string]bool {
	found := map[string]bool{}
	for _, names := range files {
		for name := range names {
			AddWithParents(found, name[:max(strings.LastIndexByte(name, '/'), 0)]) // This is faster than path.Dir.
		}
	}
	return found
}

// Relative returns the path that leads from a start folder, which may be "", to a clean path. Both are relative to the job's folder.
func Relative(start, name string) string {
	up := ""
	for ; start != "" && start != "."; start, up = path.Dir(start), up+"../" {
		if rest, isInside := strings.CutPrefix(name+"/", start+"/"); isInside {
			return path.Clean(up + rest)
		}
	}
	return path.Clean(up + name)
}
