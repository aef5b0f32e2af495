package jobfile

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/sheet"
	"idlegrid/jobs"
	"idlegrid/jobs/jobdir"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/yamlfile"
)

// unitFileLoader expands the templates of paths, to find each unit's own files.
type unitFileLoader struct {
	*keyReader
	files     *fileSet
	templates *templateSet
}

// resolvePaths finds the files of every unit. It reports the first problem of each template.
func (l *unitFileLoader) resolvePaths() {
	l.table.Groups = map[string][]string{}
	for _, p := range l.templates.paths {
		seen, problems, noted := map[string]bool{}, len(l.Problems), false
		for unit := range min(l.spec.Job.Units, maxTableUnits) {
			values := l.table.Values(l.spec.Job.First, unit)
			text := values.Expand(p.text)
			if seen[text] {
				continue
			}
			seen[text] = true
			if empty := l.omittedBy(p, values); empty == "" {
				l.resolvePath(p, values)
			} else if l.setGroup(p.field, path.Clean(text), nil); !noted {
				noted = true
				l.noteOmittedInput(p, empty, values)
			}
			if len(l.Problems) > problems || !l.files.withinFileLimit(p.field) {
				break
			}
		}
	}
}

// omittedBy returns the empty placeholder because of which an entry of inputs sends no file to a unit, or "". That is so if the
// last path element with placeholders has only empty ones, and what is left of the entry is not a file or a glob.
func (l *unitFileLoader) omittedBy(p pathTemplate, values manifest.Values) string {
	var last []string
	for element := range strings.SplitSeq(p.text, "/") {
		if used := manifest.Placeholders(element); len(used) > 0 {
			last = used
		}
	}
	if p.oneFile || len(last) == 0 || slices.ContainsFunc(last, func(name string) bool { return values[name] != "" }) {
		return ""
	}
	name, err := jobdir.CleanPath(values.Expand(p.text))
	if err == nil && !l.dir.IsFolder(name) && (isGlob(p.text) || l.dir.Check(name) == nil) {
		return ""
	}
	return last[0]
}

func (l *unitFileLoader) noteOmittedInput(p pathTemplate, empty string, values manifest.Values) {
	var argument string
	if slices.Contains(l.spec.Job.Args, "${"+empty+"}") {
		argument = "; the command gets an empty argument there"
	}
	l.note("%s sends no file where ${%s} is empty, as in unit %s%s", p.field.Name, yamlfile.Clip(empty), values[manifest.UnitPlaceholder], argument)
}

// setGroup records the files behind an expanded template. Agents look groups up by that text alone, so it cannot stand for
// files in one place and for none in another.
func (l *unitFileLoader) setGroup(f yamlfile.Field, name string, files []string) {
	if earlier, ok := l.table.Groups[name]; ok && (len(earlier) == 0) != (len(files) == 0) {
		l.Wrong(f, fmt.Sprintf("gives %q both as a path and as what is left of an entry with an empty value", yamlfile.Clip(name)),
			`put the whole path into the value, and write only "${column}" in inputs`)
	}
	l.table.Groups[name] = files
}

func (l *unitFileLoader) resolvePath(p pathTemplate, values manifest.Values) {
	f := p.field
	f.Name = fmt.Sprintf("%s of unit %s", f.Name, values[manifest.UnitPlaceholder])
	text := values.Expand(p.text)
	name, err := jobdir.CleanPath(text)
	for _, used := range manifest.Placeholders(p.text) {
		if values[used] == "" && (err != nil || l.dir.IsFolder(name)) { // Otherwise data/${id} would send all of data.
			err = jobs.Fault(fmt.Sprintf("names no file, because ${%s} is empty", used), "fill in the value, or remove its row")
		}
	}
	files := []string{name}
	switch {
	case err != nil:
	case !p.oneFile && l.dir.IsFolder(name):
		if files = nil; !l.runsNative() {
			files = l.files.match(f, name)
		} else if found := l.files.find(f, name); !l.files.hasOnlyEmptyFolders(f, found) {
			files = l.files.checkMatches(f, name, found)
		}
		l.setGroup(f, name, files)
	case !p.oneFile && isGlob(p.text):
		literal := manifest.Values{} // Only the template is a pattern; values are not.
		for key, value := range values {
			literal[key] = escapeGlob(value)
		}
		files = l.files.match(f, path.Clean(literal.Expand(p.text)))
		l.setGroup(f, name, files)
	default:
		if err = l.files.checkFile(name); err != nil {
			err = l.explainMissingFile(err, p, values)
		} else if p.executable {
			err = l.files.checkRunnable(name, true)
		}
	}
	if err != nil {
		l.fault(f, text, err)
		return
	}
	for _, file := range files {
		if l.files.recordEntry(file, p.text); l.files.shared[file] == "" {
			l.files.perUnit[file] = true
		}
	}
}

// explainMissingFile replaces the hint of an error about a file that does not exist, if a unit's values are the likely cause.
func (l *unitFileLoader) explainMissingFile(err error, p pathTemplate, values manifest.Values) error {
	if _, statErr := l.dir.Stat(path.Clean(values.Expand(p.text))); statErr == nil || jobdir.IsOutsideLink(statErr) {
		return err
	}
	for _, name := range manifest.Placeholders(p.text) {
		switch value := values[name]; {
		case sheet.IsPadded(value):
			return jobs.Fault(err.Error(), fmt.Sprintf("remove the spaces around the value of ${%s}", yamlfile.Clip(name)))
		case !p.oneFile && slices.Contains([]string{"na", "n/a", "nan", "none", "null", "-"}, strings.ToLower(value)):
			return jobs.Fault(err.Error(), "leave the value empty to send no file")
		case strings.Contains(value, "*"):
			return jobs.Fault(err.Error(), "a value is never a glob: write the * in inputs, or use units: {files: …}")
		case !p.oneFile && l.templates.origins[name].isPath:
			return jobs.Fault(err.Error(), "add the missing partner file, or list the files in a table, where an empty cell sends none")
		}
	}
	return err
}
