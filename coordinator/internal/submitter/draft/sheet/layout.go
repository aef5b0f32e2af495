package sheet

import (
	"encoding/csv"
	"errors"
	"io"
	"slices"
	"strings"
	"unicode"
)

const (
	// maxTitleLines bounds the lines above the header.
	maxTitleLines = 20
	// sampleRows is the number of rows that a candidate header is compared with.
	sampleRows = 50
	// maxWidth is the number of columns in an Excel sheet.
	maxWidth = 16384
)

// rowReader returns the next row and how many lines below the header it starts. The error is io.EOF after the last row.
type rowReader func() (cells []string, offset int, err error)

// layout is a guess at where the header is and how cells are separated.
type layout struct {
	open      func() rowReader // starts at the header
	line      int              // of the header
	titled    bool             // there is text above the header
	separator rune             // 0 in a worksheet
	header    []string
	padded    bool // spaces around cells are layout, not content
}

// headerLine is a line that may be the header.
type headerLine struct {
	first, text string // the line, and the text from it on
	number      int
	titled      bool
}

// headerLines returns the first lines of text that have more than separators. Line numbers start at number.
func headerLines(text string, number int, separators string) (lines []headerLine) {
	for tried := 0; text != "" && tried <= maxTitleLines; number++ {
		first, rest, _ := strings.Cut(text, "\n")
		if strings.Trim(first, separators+` "`) != "" {
			if hasLetter(first) {
				lines = append(lines, headerLine{first: first, text: text, number: number, titled: tried > 0})
			}
			tried++
		}
		text = rest
	}
	return lines
}

// delimitedLayouts tries each separator on each of the first lines.
func delimitedLayouts(text string) (layouts []*layout) {
	separators, number := fieldSeparators, 1
	first, rest, _ := strings.Cut(text, "\n")
	if declared, ok := strings.CutPrefix(strings.Trim(first, `"`), "sep="); ok && len(declared) == 1 {
		separators, text, number = declared, rest, 2 // Excel's convention
	}
	for _, line := range headerLines(text, number, separators) {
		for _, separator := range separators {
			padded := separator != '\t' && strings.Contains(line.first, string(separator)+" ")
			layouts = append(layouts, line.layout(separator, padded))
		}
	}
	return layouts
}

// spacedLayouts tries each of the first lines as the header of cells that are separated by runs of white space.
func spacedLayouts(text string) (layouts []*layout) {
	var plain strings.Builder
	for line := range strings.Lines(text) {
		quoted := false
		for _, r := range strings.TrimSpace(line) {
			if quoted = quoted != (r == '"'); !quoted && unicode.IsSpace(r) {
				r = ' '
			}
			plain.WriteRune(r)
		}
		plain.WriteByte('\n')
	}
	for _, line := range headerLines(plain.String(), 1, "") {
		line.text = strings.TrimPrefix(line.text, "#") // NumPy and gnuplot write the header as a comment.
		layouts = append(layouts, line.layout(' ', true))
	}
	return layouts
}

func (h headerLine) layout(separator rune, padded bool) *layout {
	open := func() rowReader {
		r := csv.NewReader(strings.NewReader(h.text))
		r.Comma, r.FieldsPerRecord, r.TrimLeadingSpace = separator, -1, padded
		return func() ([]string, int, error) {
			cells, err := r.Read()
			if bad, ok := errors.AsType[*csv.ParseError](err); ok {
				return nil, bad.StartLine - 1, bad.Err
			}
			if err != nil {
				return nil, 0, err
			}
			line, _ := r.FieldPos(0)
			return cells, line - 1, nil
		}
	}
	return &layout{open: open, line: h.number, titled: h.titled, separator: separator, padded: padded}
}

// worksheetLayouts tries each of the first rows that are not empty.
func worksheetLayouts(rows [][]string) (layouts []*layout) {
	for i, tried := 0, 0; i < len(rows) && tried <= maxTitleLines; i++ {
		text := strings.Join(rows[i], "")
		if hasLetter(text) {
			layouts = append(layouts, &layout{open: func() rowReader { return readRows(rows[i:]) }, line: i + 1, titled: tried > 0})
		}
		if !IsBlank(text) {
			tried++
		}
	}
	return layouts
}

// readRows returns copies of the rows that are not empty, at least as wide as the first.
func readRows(rows [][]string) rowReader {
	offset := -1
	return func() ([]string, int, error) {
		for offset++; offset < len(rows); offset++ {
			if row := rows[offset]; len(row) > 0 {
				return slices.Concat(row, make([]string, max(0, len(rows[0])-len(row)))), offset, nil
			}
		}
		return nil, 0, io.EOF
	}
}

// bestLayout returns the earliest candidate with the highest score, or nil. A score lists its criteria, the most important
// first, and is nil if the candidate is no header. The rowReader that it gets starts below the header.
func bestLayout(candidates []*layout, wanted []string, score func(*layout, rowReader, []string) []int) (best *layout) {
	var bestScore []int
	for _, l := range candidates {
		next := l.open()
		header, _, err := next()
		if err != nil || len(header) > maxWidth {
			continue
		}
		l.header = trimmed(header)
		if s := score(l, next, wanted); slices.Compare(s, bestScore) > 0 {
			best, bestScore = l, s
		}
	}
	return best
}

// count returns how many of the header's names are wanted; 0 for a nil layout.
func (l *layout) count(wanted []string) (found int) {
	if l == nil {
		return 0
	}
	for _, name := range l.header {
		if slices.Contains(wanted, name) {
			found++
		}
	}
	return found
}

func (l *layout) score(next rowReader, wanted []string) []int {
	found, width := l.count(wanted), 0
	for i, name := range l.header {
		if name != "" {
			width = i + 1
		}
	}
	fit, misfit := 0, 0
	for range sampleRows {
		row, _, err := next()
		switch {
		case errors.Is(err, io.EOF), err == nil && IsBlank(strings.Join(row, "")):
		case err == nil && len(row) >= width && IsBlank(strings.Join(row[width:], "")):
			fit++
		default:
			misfit++
		}
	}
	if fit <= misfit && found == 0 {
		return []int{0, 0}
	}
	plausible := 1
	if (found > 0 || misfit > 0) && l.startsNotes(wanted) {
		plausible = 0
	}
	if width == 1 { // The separator is the one that splits no value.
		return []int{found, plausible, width, -l.line, -misfit}
	}
	return []int{found, plausible, width}
}

// startsNotes reports whether the candidate is a line of the notes above a table, such as a legend of its columns: only text
// follows it, and then an empty row and another header that is above numbers.
func (l *layout) startsNotes(wanted []string) bool {
	hasNumber := func(row []string) bool {
		return slices.ContainsFunc(row, func(cell string) bool { _, ok := number(cell); return ok })
	}
	next, last := l.open(), -1
	var firstCells []string
	for range maxTitleLines {
		row, offset, err := next()
		switch {
		case err != nil || hasNumber(row):
			return false
		case IsBlank(strings.Join(row, "")):
			continue
		case offset > last+1:
			other := &layout{header: trimmed(row)}
			below, _, err := next()
			// If both have the wanted names, the candidate may be a table above its summary. A legend lists the other's columns.
			isLegend := len(firstCells) == 0 || other.count(firstCells) > 0
			isBetter := other.count(wanted) > l.count(wanted) || other.count(wanted) == l.count(wanted) && (isLegend || l.count(wanted) == 0)
			return err == nil && hasNumber(below) && isBetter && !slices.Equal(other.header, l.header)
		}
		last, firstCells = offset, append(firstCells, strings.TrimSpace(row[0]))
	}
	return false
}

// spacedScore is stricter than score, because spaces also split every title into names.
func (l *layout) spacedScore(next rowReader, wanted []string) []int {
	split, unsplit, misfit := 0, 0, 0
	for i := range sampleRows {
		row, _, err := next()
		if errors.Is(err, io.EOF) {
			break
		}
		if len(row) > 1 {
			split++
		} else {
			unsplit++
		}
		isHeader := i == 0 && slices.ContainsFunc(row, func(cell string) bool { return slices.Contains(wanted, cell) })
		if len(row) != len(l.header) || isHeader {
			misfit++
		}
	}
	if split == 0 || split < unsplit {
		return nil
	}
	return []int{l.count(wanted), -misfit}
}

func hasLetter(text string) bool { return strings.ContainsFunc(text, unicode.IsLetter) }
