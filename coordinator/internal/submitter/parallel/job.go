package parallel

import (
	"regexp"
	"strconv"
	"strings"

	"idlegrid/coordinator/internal/submitter/pythonenv"
	"idlegrid/coordinator/internal/submitter/sent"
	"idlegrid/jobs/manifest"
)

// Job is a translated command line.
type Job struct {
	YAML     []byte
	Notes    []string // routine information for the user
	Warnings []string // about possible differences from a direct run
	// Python is the name by which the command runs Python from PATH. It is empty if the job lists its packages.
	Python string

	line    string // the command, with GNU parallel's replacement strings; empty if each value is a command
	tag     string // the same for --tag
	values  *values
	windows *windowsLine
	// madeRelative is set if an absolute path in the command or its values was replaced.
	madeRelative bool

	origins    map[string]origin // by file or folder that the command names
	arguments  map[string]bool   // the files and folders that the command or its values name, without those of --input
	matchedBy  map[string]string // the pattern of each file or folder that comes from a wildcard on Windows
	excluded   []string          // the patterns of options such as --exclude
	valueFiles []sent.File
	pipedFile  string // see Options.PipedFile

	pythonSources pythonenv.Sources          // those on the command line
	wheels        map[string]pythonenv.Wheel // by path; see UsePackages
}

// Command returns a unit's command as a shell would get it.
func (j *Job) Command(unit uint64) string {
	if j.line == "" {
		return strings.Join(j.values.row(unit), " ")
	}
	return j.expand(j.line, unit, shellQuoted)
}

// Tag returns the text before each line of a unit's output, or "".
func (j *Job) Tag(unit uint64) string {
	if j.tag == "" {
		return ""
	}
	return j.expand(j.tag, unit, func(value string) string { return value }) + "\t"
}

func (j *Job) expand(text string, unit uint64, quote func(string) string) string {
	return replacement.ReplaceAllStringFunc(text, func(found string) string {
		if found == "{#}" {
			return strconv.FormatUint(unit+1, 10)
		}
		match, row := replacement.FindStringSubmatch(found), j.values.row(unit)
		if n, err := strconv.Atoi(match[1]); err == nil {
			row = row[min(max(n-1, 0), len(row)):min(n, len(row))]
		}
		words := make([]string, len(row))
		for i, value := range row {
			words[i] = quote(manifest.Values{"v": value}.WithPathParts()["v"+pathParts[match[2]]])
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
