package parallel

import (
	"regexp"
	"strconv"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/jobs/manifest"
)

// Units gives the command and the tag of each unit of a job. Package pending stores it, so its JSON form must stay readable.
type Units struct {
	Line    string `json:"line"`          // the command, with GNU parallel's replacement strings; empty if each value is a command
	TagLine string `json:"tag,omitempty"` // the same for --tag
	// The values; see the type values.
	Columns []manifest.Column `json:"columns,omitempty"`
	Product bool              `json:"product,omitempty"`
	Counts  []int             `json:"counts,omitempty"`
}

// Commands returns the commands and tags of the job's units.
func (j *Job) Commands() Units {
	return Units{Line: j.line, TagLine: j.tag, Columns: j.values.Columns, Product: j.values.Product, Counts: j.values.counts}
}

// row returns the values of a unit.
func (u Units) row(unit uint64) []string {
	row := (&manifest.Table{Columns: u.Columns, Product: u.Product}).Row(unit)
	if u.Counts != nil {
		return row[:u.Counts[unit]]
	}
	return row
}

// Command returns a unit's command as a shell would get it.
func (u Units) Command(unit uint64) string {
	if u.Line == "" {
		return strings.Join(u.row(unit), " ")
	}
	return u.expand(u.Line, unit, shellQuoted)
}

// Tag returns the text before each line of a unit's output, or "".
func (u Units) Tag(unit uint64) string {
	if u.TagLine == "" {
		return ""
	}
	return u.expand(u.TagLine, unit, func(value string) string { return value }) + "\t"
}

func (u Units) expand(text string, unit uint64, quote func(string) string) string {
	return replacement.ReplaceAllStringFunc(text, func(found string) string {
		if found == "{#}" {
			return strconv.FormatUint(unit+1, 10)
		}
		match, row := replacement.FindStringSubmatch(found), u.row(unit)
		if n, err := strconv.Atoi(match[1]); err == nil {
			row = row[min(max(n-1, 0), len(row)):min(n, len(row))]
		}
		words := make([]string, len(row))
		for i, value := range row {
			words[i] = quote(jobfile.WithPathParts(manifest.Values{"v": value})["v"+pathParts[match[2]]])
		}
		return strings.Join(words, " ")
	})
}

var plainWord = regexp.MustCompile(`^[-\w.+/]+$`)

func shellQuoted(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'"'"'`) + "'"
}
