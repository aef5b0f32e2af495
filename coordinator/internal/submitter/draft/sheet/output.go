package sheet

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"idlegrid/jobs/lazy"
)

// ReadHeader returns the first row of a program's output without spaces around its names, and a reader for the other rows.
func ReadHeader(output []byte) (*csv.Reader, []string, error) {
	separator, err := detectSeparator(output)
	if err != nil {
		return nil, nil, err
	}
	r := newCSVReader(output, separator)
	names, err := ReadCells(r)
	r.FieldsPerRecord = len(names)
	for i, name := range names {
		names[i] = strings.TrimSpace(name)
	}
	return r, names, err
}

// detectSeparator returns the separator that gives the first row the most cells. In a tie, a comma is part of a cell.
func detectSeparator(output []byte) (best rune, err error) {
	most := 0
	for _, separator := range ",;\t" {
		cells, readErr := ReadCells(newCSVReader(output, separator))
		if err = cmp.Or(err, readErr); readErr == nil && (most == 0 || len(cells) > 1 && len(cells) >= most) {
			best, most = separator, len(cells)
		}
	}
	if most == 0 {
		return 0, err
	}
	return best, nil
}

func newCSVReader(output []byte, separator rune) *csv.Reader {
	r, line := csv.NewReader(bytes.NewReader(output)), FirstLine(output)
	r.Comma = separator
	// If the first line has a space after every separator, such spaces are layout in the other lines too.
	spaced := bytes.Count(line, []byte(string(separator)+" "))
	r.TrimLeadingSpace = separator != '\t' && spaced > 0 && spaced == bytes.Count(line, []byte(string(separator)))
	return r
}

// FirstLine returns the first line that is not blank.
func FirstLine(output []byte) []byte {
	line, _, _ := bytes.Cut(bytes.TrimSpace(output), []byte("\n"))
	return line
}

// IsNumeric reports whether a cell is a number, with a decimal point or comma.
func IsNumeric(text string) bool {
	_, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	return err == nil || commaNumber().MatchString(text)
}

// valueLike matches values other than plain numbers: dates, times, amounts, measurements and truth values.
var valueLike = lazy.Regexp(`(?i)^(` +
	`[-+(]?\p{Sc}?[.,]?\d[-+\d.,:/' tz]*(%|\p{Sc}|\)|[ap]m| \pL{1,3})?|` +
	`(\d{1,2}[-. ]+)?(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[-., ]+\d[\d, ]*|` +
	`true|false)$`)

// LooksLikeData reports whether a cell is more likely a value than the name of a column.
func LooksLikeData(cell string) bool { return IsNumeric(cell) || valueLike().MatchString(cell) }

// commaNumber matches a number such as 1,5 or -1.234,5.
var commaNumber = lazy.Regexp(`^\s*[-+]?\d[\d.]*,\d+([eE][-+]?\d+)?\s*$`)

// NewDataReader returns a reader for CSV without a header. It detects the separator as for a header, with two exceptions,
// because values contain more punctuation than names: decimal commas separate nothing, and a tie is decided by all lines.
func NewDataReader(output []byte, width int) (*csv.Reader, error) {
	separator, err := detectSeparator(output)
	if err != nil {
		return nil, fmt.Errorf("is not CSV: %w", err)
	}
	line := string(FirstLine(output))
	hasOtherComma := func(cell string) bool { return strings.Contains(cell, ",") && !commaNumber().MatchString(cell) }
	for _, other := range "\t;" {
		if cells := strings.Split(line, string(other)); len(cells) > 1 && len(cells) >= width && !slices.ContainsFunc(cells, hasOtherComma) {
			return newCSVReader(output, other), nil
		}
	}
	if separator == ';' && hasWidth(newCSVReader(output, ','), width) {
		if hasWidth(newCSVReader(output, ';'), width) {
			return nil, fmt.Errorf("may be separated by commas or by semicolons: put quotes around the cells of %.60q", line)
		}
		separator = ','
	}
	return newCSVReader(output, separator), nil
}

// hasWidth reports whether all lines are valid and have so many cells.
func hasWidth(r *csv.Reader, width int) bool {
	for {
		if cells, err := ReadCells(r); err != nil || len(WithoutLastSeparator(cells, width)) != width {
			return errors.Is(err, io.EOF)
		}
	}
}

// ReadCells returns the next line that is not blank, with any number of cells.
func ReadCells(r *csv.Reader) ([]string, error) {
	r.FieldsPerRecord = -1
	for {
		if cells, err := r.Read(); err != nil || len(cells) > 1 || cells[0] == "" || !IsBlank(cells[0]) { // "" was quoted.
			return cells, err
		}
	}
}

// WithoutLastSeparator drops the extra, empty cell of a line that ends with a separator.
func WithoutLastSeparator(cells []string, width int) []string {
	if len(cells) == width+1 && IsBlank(cells[width]) {
		return cells[:width]
	}
	return cells
}
