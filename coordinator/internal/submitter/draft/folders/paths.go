package folders

import (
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

// AddParents is AddWithParents for the folder of a file.
func AddParents(set map[string]bool, file string) {
	AddWithParents(set, file[:max(strings.LastIndexByte(file, '/'), 0)]) // This is faster than path.Dir.
}

// IsInside reports whether a set has a clean path or one of its parents.
func IsInside(name string, set map[string]bool) bool {
	for !set[name] && name != path.Dir(name) {
		name = path.Dir(name)
	}
	return set[name]
}
