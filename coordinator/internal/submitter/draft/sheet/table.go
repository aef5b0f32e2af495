package sheet

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"idlegrid/jobs/yamlfile"
)

// Table is a table with named columns of equal length.
type Table struct {
	Names   []string
	Columns [][]string
	Notes   []string // about content that was skipped or may not be data

	rowLabels []string // the cells of an unnamed first column that are not blank
}

// ReadTable reads a table whose cells are separated by commas, semicolons, tabs or bars. It skips empty rows, empty columns
// and titles above the header. wanted are column names that the caller expects; they help to find the header. Spaces separate
// cells only if that finds more of these names, because a single column may have spaces in its name and its values.
func ReadTable(data []byte, wanted []string) (*Table, *yamlfile.Problem) {
	text, problem := decode(data)
	if problem != nil {
		return nil, problem
	}
	l := bestLayout(delimitedLayouts(text), wanted, (*layout).score)
	if found := l.count(wanted); found < len(wanted) {
		if spaced := bestLayout(spacedLayouts(text), wanted, (*layout).spacedScore); spaced.count(wanted) > found {
			l = spaced
		}
	}
	return l.read()
}

// FromRows is ReadTable for the rows of a worksheet, which may lack their trailing empty cells. It removes the marks of
// Uncalculated from rows.
func FromRows(rows [][]string, wanted []string) (*Table, *yamlfile.Problem) {
	formulas := unmarkFormulas(rows)
	l := bestLayout(worksheetLayouts(rows), wanted, (*layout).score)
	t, problem := l.read()
	if problem != nil {
		return nil, problem
	}
	notes, problem := l.checkFormulas(formulas, wanted)
	if problem != nil {
		return nil, problem
	}
	t.Notes = append(t.Notes, notes...)
	return t, nil
}

// read returns the table below the header. A nil layout means that no header was found.
func (l *layout) read() (*Table, *yamlfile.Problem) {
	if l == nil {
		return nil, &yamlfile.Problem{Message: "has no header row", Hint: "the first row names the columns, and each row below it is a unit"}
	}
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
	for next, isHeader := l.open(), true; ; isHeader = false {
		row, offset, err := next()
		if errors.Is(err, io.EOF) {
			if len(t.rowLabels) > 0 {
				t.Notes = append(t.Notes, "the first column has no name and is skipped")
			}
			t.noteSuspectRows()
			return t, nil
		}
		if err != nil {
			return nil, problemAt(l.line+offset, err.Error(), `put the cell in quotes, and write a " inside it as ""`)
		}
		if isHeader || IsBlank(strings.Join(row, "")) {
			continue
		}
		if message, hint := l.addRow(t, row); message != "" {
			return nil, problemAt(l.line+offset, message, hint)
		}
	}
}

// addRow appends a row to the table, or describes why it does not fit the header.
func (l *layout) addRow(t *Table, row []string) (message, hint string) {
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
		case IsBlank(cell):
		case i > 0:
			return fmt.Sprintf("has %q in column %d, which has no name on line %d", yamlfile.Clip(cell), i+1, l.line), l.extraCellHint()
		default: // pandas and R write row numbers there
			t.rowLabels = append(t.rowLabels, cell)
		}
	}
	if column == len(t.Names) {
		return "", ""
	}
	if hint = "complete the row, or remove it if it is a note"; l.separator == ' ' {
		hint = `write "" for an empty cell and put names with spaces in quotes, or remove the row if it is a note`
	}
	return fmt.Sprintf("has no cell for the column %q", yamlfile.Clip(t.Names[column])), hint
}

func (l *layout) extraCellHint() string {
	if l.separator == 0 {
		return "name the column, or clear the cell"
	}
	return fmt.Sprintf("name the column, or put cells that contain %q in quotes", l.separator)
}

func trimmed(cells []string) []string {
	for i := range cells {
		cells[i] = strings.TrimSpace(cells[i])
	}
	return cells
}
