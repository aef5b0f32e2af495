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

	"idlegrid/jobs/record"
)

// UnsentOptions let Collect protect the user's files that the units did not get. A script that reads or appends to its output gives a
// result without the contents of such a file.
type UnsentOptions struct {
	// Rewritten lists the files that observed units have looked for, and then returned. Only a few units are observed, so each of these
	// stands for all result files with its extension.
	Rewritten []string
	// BackupFolder is a result of NewBackupFolder. It keeps the first version of each such file that Replace overwrites.
	BackupFolder string
}

// NewBackupFolder returns a new path below a target folder. It does not create that.
func NewBackupFolder() string {
	return path.Join(".idlegrid", "_replaced", time.Now().Format("20060102-150405-")+strings.ToLower(rand.Text()[:4]))
}

// Unsent describes the files that the units did not get, and that their results overwrite, or would overwrite with Replace.
type Unsent struct {
	Files []string // untrusted
	// AtRisk has those of Files that the units have probably looked for, and Example is a file that one was seen to look for.
	AtRisk  []string
	Example string
	// BackupFolder has the earlier versions of AtRisk. It is relative to the target, and empty if none was overwritten.
	BackupFolder string
}

// noteUnsent records a file that the units did not get, and reports whether it is at risk.
func (c *collection) noteUnsent(name string) bool {
	u, rewritten := &c.result.Unsent, c.options.Unsent.Rewritten
	u.Files = append(u.Files, name)
	similar := slices.IndexFunc(rewritten, func(other string) bool { return path.Ext(other) == path.Ext(name) })
	if similar < 0 {
		return false
	}
	if u.AtRisk = append(u.AtRisk, name); slices.Contains(rewritten, name) && !slices.Contains(u.AtRisk, u.Example) {
		u.Example = name
	} else if u.Example == "" {
		u.Example = rewritten[similar]
	}
	return true
}

// backUp copies a file of the target into the backup folder, unless that has an earlier version.
func (c *collection) backUp(name string, existing fs.FileInfo) error {
	folder := c.options.Unsent.BackupFolder
	backup := path.Join(folder, name)
	if _, err := c.target.root.Lstat(backup); err != nil {
		content := record.Content{Size: existing.Size(), Open: func() (io.ReadCloser, error) { return c.target.root.Open(name) }}
		if _, err := c.target.write(backup, content, false, existing); err != nil {
			return fmt.Errorf("keep its earlier version in %s: %w", folder, err)
		}
	}
	c.result.Unsent.BackupFolder = folder
	return nil
}
