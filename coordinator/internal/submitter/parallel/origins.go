package parallel

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"

	"github.com/bmatcuk/doublestar/v4"

	"idlegrid/coordinator/internal/submitter/sent"
)

// origin is the part of a command line that sends a file or folder.
type origin struct {
	reason  string
	isNamed bool // see sent.File.Named
}

// recordOrigin remembers that a word with some text sends a file or folder. One of many values does not count as named, because such
// a list usually comes from a glob or from find.
func (j *Job) recordOrigin(file, text string, isOneOfMany bool) {
	o := origin{"named in the command", true}
	if file != path.Clean(filepath.ToSlash(text)) {
		o = origin{reason: "matches " + text}
	} else if isOneOfMany {
		o = origin{reason: "named by a value"}
	}
	if !j.origins[file].isNamed {
		j.origins[file] = o
	}
}

// Explain replaces the reasons of the job's files, which refer to the generated job.yaml, by those from the command line.
func (j *Job) Explain(files []sent.File) {
	for i := range files {
		f := &files[i]
		if o, inCommand := j.origins[f.Path]; inCommand {
			f.Reason, f.Named = o.reason, o.isNamed
		} else if f.Path == j.pipedFile {
			f.Path = "standard input"
		}
	}
}

// CheckExclusions returns a warning if the command excludes files that are sent all the same, or "". A folder is always sent whole,
// because each program has its own rules for patterns, and a file that is wrongly left out would change the result.
func (j *Job) CheckExclusions(files []sent.File) string {
	var found []string
	for _, f := range files {
		if !f.Named && slices.ContainsFunc(j.excluded, func(pattern string) bool {
			return doublestar.MatchUnvalidated(path.Join("**", pattern, "**"), f.Path)
		}) {
			found = append(found, f.Path)
		}
	}
	if len(found) == 0 {
		return ""
	}
	return fmt.Sprintf("the job includes %s, which the command excludes; folders and globs are sent whole, so name only the files that it needs", sent.List(found))
}
