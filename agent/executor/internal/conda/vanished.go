package conda

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
)

// requireFiles fails if a file that the installer has written is gone. A library might otherwise work without it, and give other results.
func (in *installer) requireFiles(names []string) error {
	for _, name := range names {
		if in.hasVanished(name) {
			return fmt.Errorf("%.200q was removed during the installation, perhaps by a virus scanner: %w", name, fs.ErrNotExist)
		}
	}
	return nil
}

// hasVanished is false for a file that was written through a link, because a later package may have replaced that link.
func (in *installer) hasVanished(name string) bool {
	if _, err := in.root.Lstat(name); !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	for folder := path.Dir(name); folder != path.Dir(folder); folder = path.Dir(folder) {
		if _, err := in.root.Readlink(folder); err == nil {
			return false
		}
	}
	return true
}
