package parallel

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"idlegrid/coordinator/internal/submitter/sent"
	"idlegrid/jobs/calls"
)

// origin is the part of a command line that sends a file or folder.
type origin struct {
	reason  string
	isNamed bool // see sent.File.Named
}

// recordOrigin remembers that a word with some text sends a file or folder. One of many values does not count as named, because such
// a list usually comes from a glob or from find.
func (j *Job) recordOrigin(file, text string, isOneOfMany bool) {
	j.arguments[file] = true
	o := origin{"named in the command", true}
	if file != path.Clean(filepath.ToSlash(text)) {
		o = origin{reason: "matches " + text}
	} else if pattern := j.matchedBy[file]; pattern != "" {
		o = origin{reason: "matches " + pattern}
	} else if isOneOfMany {
		o = origin{reason: "named by a value"}
	}
	if !j.origins[file].isNamed {
		j.origins[file] = o
	}
}

// recordExclusion remembers the value of an option such as --exclude, which sends no file.
func (j *Job) recordExclusion(w word) {
	names := expansions(w.Value, j.values)
	j.excluded = append(j.excluded, names...)
	if w.Role != calls.Ambiguous || !hasValue(w) { // Package unsent warns of a literal name.
		return
	}
	if i := slices.IndexFunc(names, exists); i >= 0 {
		j.warn(fmt.Sprintf("%s is not sent, because the command excludes it: if the program reads it, pass --input %s", names[i], shellQuoted(w.Value)))
	}
}

// recordValueFiles remembers the files of -a and ::::, whose lines go with the job.
func (j *Job) recordValueFiles(args []string, o *Options) {
	names, separator := slices.Clone(o.ArgFiles), ""
	for _, arg := range args {
		if isSeparator(arg) {
			separator = arg
		} else if strings.HasPrefix(separator, "::::") {
			names = append(names, arg)
		}
	}
	for _, name := range names {
		if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() { // Otherwise it is standard input or a pipe.
			j.valueFiles = append(j.valueFiles, sent.File{Path: path.Clean(filepath.ToSlash(name)), Bytes: info.Size(), Reason: "its lines are the units' values", Named: true})
		}
	}
}

// Explain adds the files of values to the files of the generated job.yaml, and replaces their reasons by those from the command line.
func (j *Job) Explain(files []sent.File) []sent.File {
	for _, list := range j.valueFiles {
		if !slices.ContainsFunc(files, func(f sent.File) bool { return f.Path == list.Path }) {
			files = append(files, list)
		}
	}
	for i := range files {
		f := &files[i]
		if o, inCommand := j.origins[f.Path]; inCommand {
			f.Reason, f.Named = o.reason, o.isNamed
		} else if f.Path == j.pipedFile {
			f.Path = "standard input"
		}
	}
	return j.withContentsOfWheels(files)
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
	return fmt.Sprintf("the job includes %s, which the command excludes: folders and globs are sent whole, so name only the files that it needs", sent.List(found))
}
