package results

import (
	"crypto/rand"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// UnsentOptions let Collect protect the user's files that the units did not get. A script that reads or appends to its output gives a
// result without the contents of such a file.
type UnsentOptions struct {
	// Rewritten lists the files that observed units have looked for, and then returned. Only a few units are observed, so any entry
	// puts all unsent files at risk.
	Rewritten []string
	// IsSent reports whether any unit got the file at a path. It is optional.
	IsSent func(path string) bool
	// AllObserved is set if Rewritten covers all units.
	AllObserved bool
	// BackupFolder is a result of NewBackupFolder. It keeps the files at risk that Replace overwrites.
	BackupFolder string
	// BackUpAll also saves the unsent files that are not at risk, for a caller that expects further observations.
	BackUpAll bool
}

// NewBackupFolder returns a new path below a target folder. It does not create that.
func NewBackupFolder() string {
	return path.Join(".idlegrid", "_replaced", time.Now().Format("20060102-150405-")+strings.ToLower(rand.Text()[:4]))
}

// Unsent describes the files that the units did not get, and that their results overwrite, or would overwrite with Replace.
type Unsent struct {
	Files []string // untrusted
	// Evidence is a clause that says why the units would probably have read those files, or "". It has untrusted names.
	Evidence string
	// BackupFolder has the files' earlier versions. It is relative to the target, and empty if none was saved.
	BackupFolder string
}

// noteUnsent records a file that a result would overwrite, unless the units got it. It reports whether the file needs a backup.
func (c *collection) noteUnsent(name string) bool {
	o, u := c.options.Unsent, &c.result.Unsent
	// A unit may also have lacked another unit's input, so inputs then count as unsent too.
	if o.IsSent != nil && o.IsSent(name) && !slices.ContainsFunc(o.Rewritten, o.IsSent) {
		return false
	}
	if u.Files = append(u.Files, name); len(o.Rewritten) > 0 {
		u.Evidence = LookedFor(o.Rewritten[0])
	} else if sent := c.updatedInputLike(name); sent != "" {
		u.Evidence = fmt.Sprintf("a unit updated its input %.200q, but no unit got %.200q", sent, name)
	} else {
		return o.BackUpAll
	}
	return true
}

// LookedFor returns the Evidence for an entry of UnsentOptions.Rewritten.
func LookedFor(name string) string {
	return fmt.Sprintf("a unit looked for %.200q but did not get it", name)
}

// updatedInputLike returns a returned input with the same folder and extension as a file, or "". The user may have sent only the files
// that the observed units lacked, so that no observation shows a risk any more.
func (c *collection) updatedInputLike(name string) string {
	kindOf := func(name string) [2]string { return [2]string{path.Dir(name), jobs.ExtensionOf(name)} }
	if isSent := c.options.Unsent.IsSent; c.updatedInputs == nil && isSent != nil && !c.options.Unsent.AllObserved {
		c.updatedInputs = map[[2]string]string{}
		for _, file := range c.files {
			if isSent(file.path) {
				c.updatedInputs[kindOf(file.path)] = file.path
			}
		}
	}
	return c.updatedInputs[kindOf(name)]
}

// backUp copies a file of the target into the backup folder. Further versions of it get a number.
func (c *collection) backUp(name string, existing fs.FileInfo) error {
	folder := c.options.Unsent.BackupFolder
	backup := path.Join(folder, name)
	for version := 2; ; version++ {
		if _, err := c.target.root.Lstat(backup); err != nil { // Any error but a missing file recurs in the write.
			break
		}
		backup = fmt.Sprintf("%s.~%d~", path.Join(folder, name), version)
	}
	content := record.Content{Size: existing.Size(), Open: func() (io.ReadCloser, error) { return c.target.root.Open(name) }}
	if _, err := c.target.write(backup, content, false, existing); err != nil {
		return fmt.Errorf("keep its earlier version in %s: %w", folder, err)
	}
	c.result.Unsent.BackupFolder, c.unflushed = folder, append(c.unflushed, backup)
	return nil
}
