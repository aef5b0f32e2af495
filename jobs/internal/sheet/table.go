package sheet

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"idlegrid/jobs/yamlfile"
)

const (
	// maxTitleLines bounds the lines above the header.
	maxTitleLines = 20
	// sampleRows is the number of rows that a candidate header is compared with.
	sampleRows = 50
	// maxWidth is the number of columns in an Excel sheet.
	maxWidth = 16384
)

// Table is a table with named columns of equal length.
type Table struct {
	Names   []string
	Columns [][]string
	Notes   []string // about content that was skipped or may not be data
}

// ReadTable reads a table whose cells are separated by commas, semicolons, tabs or bars. It skips empty rows, empty columns
// and titles above the header. wanted are column names that the caller expects; they help to find the header.
func ReadTable(data []byte, wanted []string) (*Table, *yamlfile.Problem) {
	text, problem := decode(data)
	if problem != nil {
		return nil, problem
	}
	l := findLayout(text, wanted)
	if l == nil {
		return nil, &yamlfile.Problem{Message: "has no header row", Hint: "the first row names the columns, and each row below it is a unit"}
	}
	return l.read()
}

// layout is a guess at where the header is and how cells are separated.
type layout struct {
	text      string // from the header on
	line      int    // of the header
	titled    bool   // there is text above the header
	separator rune
	header    []string
	padded    bool // the header has spaces after its separators, so spaces around cells are layout too
}

// findLayout tries each separator on each of the first lines, and returns the earliest of the best candidates.
func findLayout(text string, wanted []string) (best *layout) {
	separators, titled := ",;\t|", false
	var bestScore []int
	for line, tried := 1, 0; text != "" && tried <= maxTitleLines; line++ {
		first, rest, _ := strings.Cut(text, "\n")
		if declared, ok := strings.CutPrefix(strings.Trim(first, `"`), "sep="); ok && line == 1 && len(declared) == 1 {
			separators = declared // Excel's convention
		} else if strings.Trim(first, separators+` "`) != "" {
			for _, separator := range separators {
				l := &layout{text: text, line: line, titled: titled, separator: separator}
				if score := l.score(wanted); slices.Compare(score, bestScore) > 0 {
					best, bestScore = l, score
				}
			}
			titled = true
			tried++
		}
		text = rest
	}
	return best
}

// score rates a candidate, most important criterion first. It is nil if the line cannot be a header.
func (l *layout) score(wanted []string) []int {
	first, _, _ := strings.Cut(l.text, "\n")
	l.padded = l.separator != '\t' && strings.Contains(first, string(l.separator)+" ")
	r := l.reader()
	header, err := r.Read()
	if err != nil || len(header) > maxWidth || !strings.ContainsFunc(first, unicode.IsLetter) {
		return nil
	}
	l.header = trimmed(header)
	found, width := 0, 0
	for i, name := range l.header {
		if name != "" {
			width = i + 1
		}
		if slices.Contains(wanted, name) {
			found++
		}
	}
	fit, misfit := 0, 0
	for range sampleRows {
		row, err := r.Read()
		switch {
		case errors.Is(err, io.EOF), err == nil && isBlank(strings.Join(row, "")):
		case err == nil && len(row) >= width && isBlank(strings.Join(row[width:], "")):
			fit++
		default:
			misfit++
		}
	}
	if fit <= misfit && found == 0 {
		return []int{0, 0}
	}
	if width == 1 { // The separator is the one that splits no value.
		return []int{found, width, -l.line, -misfit}
	}
	return []int{found, width}
}

func (l *layout) reader() *csv.Reader {
	r := csv.NewReader(strings.NewReader(l.text))
	r.Comma, r.FieldsPerRecord, r.TrimLeadingSpace = l.separator, -1, l.padded
	return r
}

func (l *layout) read() (*Table, *yamlfile.Problem) {
	t := &Table{}
	if l.titled {
		t.Notes = append(t.Notes, fmt.Sprintf("the header is on line %d; the text above it is skipped", l.line))
	}
	for _, name := range l.header {
		if slices.Contains(t.Names, name) {
			return nil, problemAt(l.line, fmt.Sprintf("has two columns named %q", yamlfile.Clip(name)), "rename one of them")
		}
		if name != "" {
			t.Names, t.Columns = append(t.Names, name), append(t.Columns, nil)
		}
	}
	for r, isHeader := l.reader(), true; ; isHeader = false {
		row, err := r.Read()
		if bad, ok := errors.AsType[*csv.ParseError](err); ok {
			return nil, problemAt(l.line+bad.StartLine-1, bad.Err.Error(), `put the cell in quotes, and write a " inside it as ""`)
		}
		if errors.Is(err, io.EOF) { // A string has no other error than its end.
			t.noteSuspectRows()
			return t, nil
		}
		if isHeader || isBlank(strings.Join(row, "")) {
			continue
		}
		if message, hint := l.addRow(t, row); message != "" {
			line, _ := r.FieldPos(0)
			return nil, problemAt(l.line+line-1, message, hint)
		}
	}
}

// addRow appends a row to the table, or describes why it does not fit the header.
func (l *layout) addRow(t *Table, row []string) (message, hint string) {
	const indexNote = "the first column has no name and is skipped"
	if l.padded {
		row = trimmed(row)
	}
	if len(t.Names) > 1 && slices.Equal(row, l.header) {
		return "repeats the header", "remove the line"
	}
	column := 0
	for i, cell := range row {
		switch {
		case i < len(l.header) && l.header[i] != "":
			t.Columns[column] = append(t.Columns[column], cell)
			column++
		case isBlank(cell):
		case i > 0:
			return fmt.Sprintf("has %q in column %d, which has no name on line %d", yamlfile.Clip(cell), i+1, l.line),
				fmt.Sprintf("name the column, or put cells that contain %q in quotes", l.separator)
		case !slices.Contains(t.Notes, indexNote): // pandas and R write row numbers there
			t.Notes = append(t.Notes, indexNote)
		}
	}
	if column < len(t.Names) {
		return fmt.Sprintf("has no cell for the column %q", yamlfile.Clip(t.Names[column])), "complete the row, or remove it if it is a note"
	}
	return "", ""
}

func trimmed(cells []string) []string {
	for i := range cells {
		cells[i] = strings.TrimSpace(cells[i])
	}
	return cells
}
