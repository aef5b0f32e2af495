package parallel

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
)

// recordCause remembers that a word with some text sends a file or folder. A value does not count as named, even if it is the only
// one, because a list of values or commands usually comes from a glob or from find.
func (j *Job) recordCause(file string, w word, text string) {
	j.Arguments[file] = true
	cause := jobfile.Cause{Reason: "named in the command", Origin: jobfile.Named}
	switch pattern := j.matchedBy[file]; {
	case j.isUntyped[w]:
		cause = jobfile.Cause{Reason: "named in a function of your shell", Origin: jobfile.Added}
	case file != path.Clean(filepath.ToSlash(text)):
		cause = jobfile.Cause{Reason: "matches " + text, Origin: jobfile.Matched}
	case pattern != "":
		cause = jobfile.Cause{Reason: "matches " + pattern, Origin: jobfile.Matched}
	case hasValue(w) || j.line == "":
		cause = jobfile.Cause{Reason: "named by a value", Origin: jobfile.Matched}
	case j.isInRow[file]:
		cause = jobfile.Cause{Reason: "one of several files in a row in the command", Origin: jobfile.Matched}
	}
	if cause.Origin >= j.Causes[file].Origin {
		j.Causes[file] = cause
	}
}

// recordRows remembers the files that follow each other in a line's commands and loops, apart from a program and its script. They do not
// count as named, because the user's shell may have expanded a glob.
func (j *Job) recordRows(shellWords []string) {
	var line strings.Builder
	for _, text := range shellWords {
		if exists(text) { // A match may have a space or a quote in its name.
			text = shellQuoted(text)
		}
		line.WriteString(replacement.ReplaceAllString(text, calls.Placeholder(0)) + " ")
	}
	list := calls.Read(line.String(), 1)
	j.recordRow(slices.DeleteFunc(list.Words, func(w word) bool { return w.Role != calls.Path || w.Variable != "" }))
	var last word
	for _, c := range list.Commands {
		if program := c.Arguments[0]; strings.Contains(line.String(), "\n"+program.Word) { // "cat $(ls)" has each file on a line of its own.
			j.recordRow([]word{last, program})
		}
		last = c.Arguments[len(c.Arguments)-1]
		var texts []string
		for _, w := range c.Arguments {
			texts = append(texts, w.Word)
		}
		j.recordRow(c.Arguments[slices.Index(texts, cmp.Or(calls.ScriptOf(texts), texts[0]))+1:])
	}
}

func (j *Job) recordRow(words []word) {
	previous := ""
	for _, w := range words {
		name := path.Clean(filepath.ToSlash(w.Word))
		if !isRelative(name) || !exists(name) {
			name = ""
		} else if previous != "" {
			j.isInRow[previous], j.isInRow[name] = true, true
		}
		previous = name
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
