package sheet

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/lazy"
	"idlegrid/jobs/textfile"
	"idlegrid/jobs/yamlfile"
)

// IsTableName reports whether a file's extension is that of a table with separators.
func IsTableName(name string) bool {
	return slices.Contains([]string{".csv", ".tsv"}, strings.ToLower(path.Ext(name)))
}

// adapt fits a splitter to the start of a file.
func (s *Splitter) adapt(name string, head []byte) error {
	switch {
	case bytes.HasPrefix(head, []byte("\xff\xfe")) || bytes.HasPrefix(head, []byte("\xfe\xff")):
		return jobs.Fault("is in UTF-16, which cannot be split", "save it as UTF-8")
	case bytes.IndexByte(head, 0) >= 0 || bytes.HasPrefix(head, []byte("\x1f\x8b")):
		return jobs.Fault("is not a text file, so it has no lines to split at", "unpack it, or save it as CSV")
	}
	firstLine, _, _ := bytes.Cut(head, []byte("\n"))
	isJSON := bytes.HasPrefix(head, []byte("{")) && json.Valid(firstLine) // Its strings have no line breaks.
	isFASTQ := fastqRecord().Match(head)                                  // A quote is one of its quality scores.
	s.lineEnd, s.quotes, s.strict = '\n', !isJSON && !isFASTQ, IsTableName(name)
	// Excel for Mac ends lines with a carriage return alone, and writes line feeds only inside cells.
	if endsWithCarriageReturn().Match(head) && (s.strict || !bytes.Contains(bytes.TrimSpace(quotedText().ReplaceAll(head, []byte("q"))), []byte("\n"))) {
		s.lineEnd = '\r'
	}
	switch {
	case s.Header >= 0:
	case !IsTableName(name):
		s.Header = 0
	case hasEvidentHeader(head, s.lineEnd):
		s.Header = 1
	default:
		first, _, _ := bytes.Cut(head, []byte{s.lineEnd})
		return jobs.Fault(fmt.Sprintf("starts with %q, which may be a header or data", yamlfile.Clip(strings.TrimSpace(string(first)))),
			"add header: 1 to repeat the first line in every block, or header: 0; a larger number also repeats the lines after it")
	}
	return nil
}

// endsWithCarriageReturn matches a text whose first line break outside quotes is a carriage return alone.
var endsWithCarriageReturn = lazy.Regexp(`^(?:"[^"]*"|[^"\r\n])*\r[^\r\n]|^[^\n]*\r[^\n]+$`)

// quotedText matches a quoted field, which may be cut off.
var quotedText = lazy.Regexp(`\B"[^"]*("|$)(?:"[^"]*")*`)

var fastqRecord = lazy.Regexp(`^@.*\n.*\n\+`)

// numericField matches a field of a line that starts like a number or a date.
var numericField = lazy.Regexp(`(^|[,;\t|]) *"?[-+]?\.?\d`)

// hasEvidentHeader reports whether a table's first line has no number, and its second has. A single word may be a title.
func hasEvidentHeader(head []byte, lineEnd byte) bool {
	lines := bytes.SplitN(textfile.Decode(head), []byte{lineEnd}, 3)
	if len(lines) < 2 || numericField().Match(lines[0]) || !numericField().Match(lines[1]) {
		return false
	}
	// A column of text would have the same kind of value in both lines, so a missing number must not pass for a name.
	return !missingValue().Match(lines[0]) && bytes.ContainsAny(lines[0], fieldSeparators) == bytes.ContainsAny(lines[1], fieldSeparators)
}

// missingValue matches a field after the first that is empty or stands for no value.
var missingValue = lazy.Regexp(`(?i)[,;\t|] *"?(|na|n/a|nan|null|-)"? *([,;\t|]|\r?$)`)

// reportHeader reports which header was chosen. That is a warning if the first lines also allow another choice.
func (b *Blocks) reportHeader(name string, head []byte, s Splitter) {
	const inspected = 6
	lines := strings.SplitN(string(textfile.Decode(head))+strings.Repeat(string(s.lineEnd), inspected), string(s.lineEnd), inspected+1)
	clip := func(i int) string { return yamlfile.Clip(strings.Join(strings.Fields(lines[i]), " ")) }
	choice := "split takes no line of " + name + " as a header"
	if s.Header > 0 {
		choice = fmt.Sprintf("split takes line 1 of %s, %q, as the header", name, clip(0))
	}
	const remedy = "set header in units to the number of lines that every block repeats"
	switch {
	case s.Header == 0 && s.quotes && mayStartWithHeader(lines[:inspected]):
		b.Notes = append(b.Notes, fmt.Sprintf("%s, but it starts with %q, which only the first block gets: %s, or to 0", choice, clip(0), remedy))
	case s.Header > 0 && mayStartWithTitle(lines):
		b.Notes = append(b.Notes, fmt.Sprintf("%s, but it may be a title above the header %q: %s", choice, clip(1), remedy))
	default:
		b.Info = append(b.Info, choice+"; to change that, "+remedy)
	}
}

var (
	separatorAndSpace = lazy.Regexp(`[,;\t|] ?`)
	yearField         = lazy.Regexp(`(^|[,;\t|]) *"?(19|20)\d\d\b`)
)

// separatorsOf returns a line's field separators outside quotes, each with the space after it.
func separatorsOf(line string) string {
	return strings.Join(separatorAndSpace().FindAllString(quotedText().ReplaceAllString(line, ""), -1), "")
}

// mayStartWithHeader reports whether lines look like a table whose first line has no numbers other than years.
func mayStartWithHeader(lines []string) bool {
	separators := separatorsOf(lines[0])
	if separators != "" && separators == separatorsOf(lines[1]) {
		return !numericField().MatchString(yearField().ReplaceAllString(lines[0], ""))
	}
	return !numericField().MatchString(lines[0]) && slices.ContainsFunc(lines[1:], numericField().MatchString)
}

// mayStartWithTitle reports whether the first line is laid out unlike the second, or the second seems to name columns by years.
func mayStartWithTitle(lines []string) bool {
	first, second := separatorsOf(lines[0]), separatorsOf(lines[1])
	if !strings.Contains(first, ",") {
		second = strings.ReplaceAll(second, ",", "") // decimal commas
	}
	return first != second || yearField().MatchString(lines[1]) && lines[2] != "" && !yearField().MatchString(lines[2])
}
