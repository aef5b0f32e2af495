package offer

import (
	"os"
	"path"
	"slices"
	"strings"

	"idlegrid/jobs/notice"
)

// shareUnitFiles gives every unit the files of the other units, or tells the user why not. others are the other files that are sent.
func (c *chooser) shareUnitFiles(others []file) {
	n := c.unsharedNotice(others)
	if c.choice.SharesUnitFiles = n.Text == "" && len(c.UnitFiles) > 0; n.Text != "" && len(c.UnitFiles) > 1 {
		c.Notify(n)
	}
}

// unsharedNotice returns the zero value if the units' files can be shared.
func (c *chooser) unsharedNotice(others []file) notice.Notice {
	cause := c.obstacleToSharing(others)
	if cause == "" {
		return notice.Notice{}
	}
	return notice.Infof("each %s gets only its own files, because %s", c.Wording.Unit, cause).
		WithHint("if it needs those of the others, name " + printable(inputFor(c.UnitFiles)) + " with " + c.Wording.Inputs)
}

// obstacleToSharing returns a clause, or "".
func (c *chooser) obstacleToSharing(others []file) string {
	switch {
	case len(c.UnitFiles) == 0:
	case c.Reuses:
		return "the job has reuse"
	case len(others)+len(c.UnitFiles) > maxFiles:
		return "the folder has too many files"
	case sizeOf(others)+c.sizeOfUnitFiles() > maxBytes:
		return "the folder is too large"
	case c.Exclude != nil && slices.ContainsFunc(c.UnitFiles, func(name string) bool { return c.Exclude(name) != "" }):
		return "the job must not give some of them to all"
	}
	return ""
}

// sizeOfUnitFiles skips a file that has vanished, which the upload reports.
func (c *chooser) sizeOfUnitFiles() (bytes int64) {
	for _, name := range c.UnitFiles {
		if info, err := os.Stat(c.local(name)); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

// inputFor returns the folder that has some files, or a phrase if only the job's folder has them all.
func inputFor(files []string) string {
	dir := path.Dir(files[0])
	for _, name := range files {
		for dir != "." && !strings.HasPrefix(name, dir+"/") {
			dir = path.Dir(dir)
		}
	}
	if dir == "." {
		return "them"
	}
	return dir
}
