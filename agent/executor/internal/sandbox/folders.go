package sandbox

import (
	"fmt"
	"path"
	"path/filepath"
)

// AddFolder makes a folder appear in InputDir, even if no input is in it.
func (s *Stage) AddFolder(name string) error {
	if _, err := filepath.Localize(name); err != nil {
		return fmt.Errorf("%w: %q is not a clean relative path on this system", ErrPath, name)
	}
	return s.addFolder(path.Join(inputsPart, name))
}
