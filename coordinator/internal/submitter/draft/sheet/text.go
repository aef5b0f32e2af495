package sheet

import (
	"bytes"
	"strings"
	"unicode/utf8"

	"idlegrid/jobs/textfile"
	"idlegrid/jobs/yamlfile"
)

const saveHint = `save it as UTF-8 text (in Excel: "CSV UTF-8")`

// ReadLines returns the lines of a file that are not blank.
func ReadLines(data []byte) (lines []string, problem *yamlfile.Problem) {
	text, problem := decode(data)
	for line := range strings.SplitSeq(text, "\n") {
		if !IsBlank(line) {
			lines = append(lines, line)
		}
	}
	return lines, problem
}

// IsWorkbook reports whether data starts like a spreadsheet program's own file: a zip archive or an OLE container.
func IsWorkbook(data []byte) bool {
	return bytes.HasPrefix(data, []byte("PK\x03\x04")) || bytes.HasPrefix(data, []byte("\xd0\xcf\x11\xe0"))
}

// decode returns UTF-8 with \n line endings. It refuses legacy code pages, because the bytes do not tell which one is meant.
func decode(data []byte) (string, *yamlfile.Problem) {
	if IsWorkbook(data) {
		return "", &yamlfile.Problem{Message: "is a workbook, not a text file", Hint: saveHint}
	}
	text := strings.TrimSuffix(strings.TrimLeft(string(textfile.Decode(data)), "\ufeff"), "\x1a") // Tools may repeat the mark, and DOS ends a file with Ctrl-Z.
	text = strings.NewReplacer("\r\r\n", "\n", "\r\n", "\n", "\r", "\n").Replace(text)
	number := 0
	for line := range strings.Lines(text) {
		if number++; !utf8.ValidString(line) || strings.ContainsRune(line, 0) {
			return "", problemAt(number, "is not UTF-8 text, and its encoding is unknown", saveHint)
		}
	}
	return text, nil
}

// IsBlank reports whether a text has only white space.
func IsBlank(text string) bool { return strings.TrimSpace(text) == "" }

func problemAt(line int, message, hint string) *yamlfile.Problem {
	return &yamlfile.Problem{Line: line, Column: 1, Message: message, Hint: hint}
}
