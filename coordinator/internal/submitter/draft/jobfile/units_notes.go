package jobfile

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/sheet"
	"idlegrid/jobs/lazy"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/yamlfile"
)

// maxGlobProbes bounds the values of a column that are tried as globs.
const maxGlobProbes = 3

// noteValues points out values of a column that are probably not meant as they are passed. source is their file or key.
func (l *unitLoader) noteValues(source string, c manifest.Column) {
	notes := sheet.SuspectValues(c.Values)
	probes := 0
	for _, value := range c.Values {
		if !strings.Contains(value, "*") {
			continue
		}
		if found, err := glob(l.dir, path.Clean(value)); err == nil && len(found.files) > 0 { // Any other value is just text.
			notes = append(notes, fmt.Sprintf("has %q, which is passed as text; for a unit per file, write files: %[1]q in units", yamlfile.Clip(value)))
			break
		}
		if probes++; probes == maxGlobProbes {
			break
		}
	}
	for _, note := range notes {
		l.note("%s: ${%s} %s", source, yamlfile.Clip(c.Name), note)
	}
}

// severalValues matches a list or a range of numbers as shells, R and Python write it.
var severalValues = lazy.Regexp(`^(-?[\d.]+((, |; ?| )-?[\d.]+)+|-?[\d.]+(,-?[\d.]+){2,}|\{?\d+\.\.\d+\}?|\d:\d+|(range|seq|(np\.)?(arange|linspace))\(.*\))$`)

func (l *unitLoader) noteParameter(key string, c manifest.Column) {
	if len(c.Values) == 1 && severalValues().MatchString(c.Values[0]) {
		l.note("%s: %q is one value: for several, write [1, 2, 3] or {from: 1, to: 3}", key, yamlfile.Clip(c.Values[0]))
		return
	}
	l.noteValues(key, c)
	l.noteDuplicate(key, c.Values)
}

// noteTable looks at the columns that job.yaml names, or at all if it names none, as when a script reads the variables.
func (l *unitLoader) noteTable(file string, columns []manifest.Column) {
	named := l.templates.usedColumns()
	used := slices.DeleteFunc(slices.Clone(columns), func(c manifest.Column) bool {
		return !slices.Contains(named, c.Name) && !l.templates.mentions(c.Variable())
	})
	if len(used) == 0 {
		used = columns
		if len(columns) == 1 && isSpaced(columns[0]) {
			l.note("%s: %q is read as one column: to split it at spaces, use one of its names as a placeholder", file, yamlfile.Clip(columns[0].Name))
		}
	}
	for _, c := range used {
		l.noteValues(file, c)
		if i := slices.IndexFunc(c.Values, sheet.IsPadded); i >= 0 {
			l.note("%s: spaces around a cell are part of ${%s}, as in %q", file, yamlfile.Clip(c.Name), yamlfile.Clip(c.Values[i]))
		}
		inPath := slices.ContainsFunc(l.templates.paths, func(p pathTemplate) bool { return strings.Contains(p.text, "${"+c.Name+"}") })
		if i := slices.Index(c.Values, ""); i >= 0 && !inPath { // resolvePaths reports empty paths.
			l.note("%s: ${%s} is empty in data row %d, and is passed as an empty text", file, yamlfile.Clip(c.Name), i+1)
		}
	}
	if i := slices.IndexFunc(columns, func(c manifest.Column) bool {
		return path.Ext(c.Name) != "" && l.dir.Check(l.inJobFolder(c.Name)) == nil
	}); i >= 0 {
		l.note("%s: the header has the file %s and does not run as a unit; if it is data, add a row of column names above it", file, columns[i].Name)
	}
}

// isSpaced reports whether a column's name has several words, and each value has as many.
func isSpaced(c manifest.Column) bool {
	words := len(strings.Fields(c.Name))
	return words > 1 && !slices.ContainsFunc(c.Values, func(value string) bool { return len(strings.Fields(value)) != words })
}

func (l *unitLoader) noteLines(file string, c manifest.Column) {
	lines := c.Values
	if note := sheet.CommentNote("the line", lines); note != "" {
		l.note("%s: %s", file, note)
	}
	l.noteDuplicate(file, lines)
	if commandColumn(l.spec.Job.Args) == c.Name {
		return // The shell reads the lines.
	}
	if i := slices.IndexFunc(lines, func(line string) bool { return strings.TrimRight(line, " \t\u00a0") != line }); i >= 0 {
		l.note("%s: spaces at the end of a line are part of ${line}, as in %q", file, yamlfile.Clip(lines[i]))
	}
	if len(lines) > 1 && sheet.IsTableName(file) && !strings.ContainsAny(lines[0], "0123456789./") {
		l.note("%s: the first line %q runs as a unit; if it is a header, write table: instead of lines:", file, yamlfile.Clip(lines[0]))
	}
	l.noteValues(file, c)
}

func (l *unitLoader) noteDuplicate(source string, values []string) {
	seen := map[string]bool{}
	for _, value := range values {
		if seen[value] {
			l.note("%s: %q is there more than once, and each makes its own units", source, yamlfile.Clip(value))
			return
		}
		seen[value] = true
	}
}
