package results

import (
	"os"
	"path/filepath"
	"time"
)

// Protection keeps the files that were modified after a certain time from being replaced. The zero value protects nothing.
type Protection struct{ Since time.Time }

// Covers reports whether a file exists and is protected.
func (p Protection) Covers(name string) bool {
	if p.Since.IsZero() {
		return false
	}
	info, err := os.Lstat(name)
	return err == nil && info.ModTime().After(p.Since)
}

// CoversResults reports whether a results folder is protected, because its job's results arrived there after that time.
func (p Protection) CoversResults(dir string) bool { return p.Covers(filepath.Join(dir, jobFile)) }
