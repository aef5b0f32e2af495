package parallel

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"idlegrid/jobs"
	"idlegrid/jobs/textfile"
)

// maxValueBytes bounds the values of one source. A job.yaml from --save has the same limit.
const maxValueBytes = 1 << 20

// source is one list of values. The units are all combinations of the sources' values.
type source struct {
	values []string
	file   string // that the values are the lines of, if any
	linked bool   // it advances together with the source before it
}

// invisibleText returns a note about the first line that is blank or has spaces at its end, or "".
func (s source) invisibleText(isTrimmed bool) string {
	i := slices.IndexFunc(s.values, func(v string) bool {
		visible := strings.TrimRight(v, " \t\r\u00a0")
		return visible == "" || visible != v && !isTrimmed
	})
	if s.file == "" || i < 0 {
		return ""
	}
	return fmt.Sprintf("line %d of %s is passed as it is: %.60q", i+1, s.file, s.values[i])
}

func isSeparator(word string) bool {
	return slices.Contains([]string{":::", "::::", ":::+", "::::+"}, word)
}

// cutCommand splits the arguments before the first separator.
func cutCommand(args []string) (command, rest []string) {
	if end := slices.IndexFunc(args, isSeparator); end >= 0 {
		return args[:end], args[end:]
	}
	return args, nil
}

// splitSources separates the command's words from the sources after them. The files of -a come first.
func splitSources(args []string, stdin io.Reader, o *Options) (command []string, sources []source, err error) {
	if command, args = cutCommand(args); len(o.ArgFiles) > 0 {
		args = slices.Concat([]string{"::::"}, o.ArgFiles, args)
	} else if len(args) == 0 {
		args = []string{"::::", "-"}
	}
	var end int
	for ; len(args) > 0; args = args[end:] {
		if end = 1 + slices.IndexFunc(args[1:], isSeparator); end == 0 {
			end = len(args)
		}
		separator, linked := strings.CutSuffix(args[0], "+")
		switch words := args[1:end]; {
		case len(words) == 0:
			return nil, nil, jobs.Errorf(jobs.Invalid, "nothing follows %s", args[0])
		case separator == ":::":
			sources = append(sources, source{values: words, linked: linked})
		default:
			for _, file := range words {
				lines, err := readLines(file, stdin, o.Delimiter)
				if err != nil {
					return nil, nil, err
				}
				sources = append(sources, source{values: lines, file: describeFile(file), linked: linked})
			}
		}
	}
	return command, sources, nil
}

// checkEncoding refuses values that are not text. number is the position of the source, counted from 1.
func (s source) checkEncoding(number int) error {
	n := slices.IndexFunc(s.values, func(v string) bool { return !utf8.ValidString(v) || strings.Contains(v, "\x00") })
	if n < 0 {
		return nil
	}
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "value %d of source %d is not UTF-8 text: %.60q", n+1, number, s.values[n]),
		"save the list as UTF-8; in cmd.exe, run chcp 65001 first")
}

// readLines reads a file, or stdin for "-". As in GNU parallel, an empty line is a value. Unlike there, Windows' line endings
// and byte order marks are not part of one. A delimiter, unless empty, takes the place of line endings.
func readLines(file string, stdin io.Reader, delimiter string) (lines []string, err error) {
	r, name := stdin, describeFile(file)
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return nil, jobs.Errorf(jobs.Invalid, "read the values: %w", err)
		}
		defer f.Close() // It is only read.
		r = f
	}
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(r), maxValueBytes+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("read %s: %w", name, err)
	case len(text) > maxValueBytes:
		return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s has more than 1 MiB", name), "write a job.yaml with units: {lines: FILE}")
	case len(text) == 0:
		return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s has no values", name), "put one value on each line, or list them after :::")
	case delimiter != "":
		return strings.Split(strings.TrimSuffix(string(text), delimiter), delimiter), nil
	}
	if !bytes.Contains(text, []byte("\n")) { // Excel for Mac ends lines with a carriage return alone.
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	for line := range strings.Lines(string(text)) {
		lines = append(lines, strings.TrimSuffix(strings.TrimSuffix(line, "\n"), "\r"))
	}
	return lines, nil
}

func describeFile(file string) string {
	if file == "-" {
		return "standard input"
	}
	return file
}

func unsupported(feature, hint string) error {
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "GNU parallel's %s is not supported", feature), "%s", hint)
}
