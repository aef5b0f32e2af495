package parallel

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/jobs/calls"
)

// recordCause remembers that a word with some text sends a file or folder. One of many values does not count as named, because such
// a list usually comes from a glob or from find.
func (j *Job) recordCause(file string, w word, text string, isOneOfMany bool) {
	j.Arguments[file] = true
	cause := draft.Cause{Reason: "named in the command", Origin: draft.Named}
	switch pattern := j.matchedBy[file]; {
	case j.isUntyped[w]:
		cause = draft.Cause{Reason: "named in a function of your shell", Origin: draft.Added}
	case file != path.Clean(filepath.ToSlash(text)):
		cause = draft.Cause{Reason: "matches " + text, Origin: draft.Matched}
	case pattern != "":
		cause = draft.Cause{Reason: "matches " + pattern, Origin: draft.Matched}
	case isOneOfMany:
		cause = draft.Cause{Reason: "named by a value", Origin: draft.Matched}
	}
	if cause.Origin >= j.Causes[file].Origin {
		j.Causes[file] = cause
	}
}

// recordExclusion remembers the value of an option such as --exclude, which sends no file.
func (j *Job) recordExclusion(w word) {
	names := expansions(w.Value, j.values)
	j.Excluded = append(j.Excluded, names...)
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
			j.ValueFiles[path.Clean(filepath.ToSlash(name))] = info.Size()
		}
	}
}
