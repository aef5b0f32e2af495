package table

import (
	"encoding/csv"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// maxSpreadsheetCell is the number of characters that a cell holds in Excel.
const maxSpreadsheetCell = 32767

// csvWriter writes CSV that is safe to open in a spreadsheet.
type csvWriter struct {
	out     *csv.Writer
	changes *Changes
}

// startCSV writes a header. Excel reads UTF-8 only after a byte order mark. Some other programs stumble over one, so ASCII tables
// have none.
func startCSV(w io.Writer, ascii bool, header []string, changes *Changes) (*csvWriter, error) {
	if !ascii {
		if _, err := io.WriteString(w, "\uFEFF"); err != nil {
			return nil, err
		}
	}
	c := &csvWriter{csv.NewWriter(w), changes}
	return c, c.write(header)
}

// write may change the cells.
func (c *csvWriter) write(cells []string) error {
	for i, cell := range cells {
		cells[i] = c.changes.safeCell(cell)
	}
	return c.out.Write(cells)
}

func (c *csvWriter) flush() error {
	c.out.Flush()
	return c.out.Error()
}

func isASCIIText(texts ...string) bool {
	return !slices.ContainsFunc(texts, func(text string) bool { return !isASCII([]byte(text)) })
}

// prefixClashes returns the names, with a prefix on those that are taken.
func prefixClashes(names, taken []string) []string {
	names = slices.Clone(names)
	for i, name := range names {
		if slices.Contains(taken, name) {
			for slices.Contains(names, name) || slices.Contains(taken, name) {
				name = "parameter_" + name
			}
			names[i] = name
		}
	}
	return names
}

var (
	// signedNumber matches the cells that start like a formula but are numbers, with a decimal point or comma.
	signedNumber = regexp.MustCompile(`^[-+](\d+[.,]?\d*|[.,]\d+)([eE][-+]?\d+)?$`)
	// innerFormula matches a formula within a cell. A spreadsheet that splits lines at semicolons or tabs ignores our quotes, so
	// it would start a cell there. Negative numbers and bullets are common there, and harmless without a call or a link.
	innerFormula = regexp.MustCompile(`([;\t\r\n][ "]*)([=@]|[-+][^;\t\r\n]*[(|!])`)
)

// safeCell returns valid text that a spreadsheet does not evaluate as a formula.
func (c *Changes) safeCell(cell string) string {
	if !utf8.ValidString(cell) || strings.Contains(cell, "\x00") {
		cell = strings.ReplaceAll(strings.ToValidUTF8(cell, "\uFFFD"), "\x00", "\uFFFD")
		c.Binary++
	}
	if utf8.RuneCountInString(cell) > maxSpreadsheetCell {
		c.Long++
	}
	safe := cell
	if strings.ContainsAny(cell, ";\t\r\n") {
		safe = innerFormula.ReplaceAllString(cell, "$1'$2")
	}
	if text := strings.TrimSpace(safe); text != "" && strings.ContainsAny(text[:1], "=+-@") && !signedNumber.MatchString(text) {
		safe = "'" + safe
	}
	if safe != cell {
		c.Escaped++
	}
	return safe
}
