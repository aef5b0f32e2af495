//go:build !windows

package winpath

import "io/fs"

// IsHidden reports whether Windows hides a file or one of its folders.
func IsHidden(fs.FS, string) bool { return false }

func hasHiddenAttribute(fs.DirEntry) bool { return false }
