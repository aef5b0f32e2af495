package table

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"idlegrid/agent/program"
)

// readCSVRows calls visit with each row below the header, and returns the header.
func readCSVRows(output []byte, visit func([]field) error) (header, error) {
	r, written, err := readHeader(output)
	if err != nil {
		return header{}, fmt.Errorf("is neither CSV nor JSON: %w", err)
	}
	firstLine := strings.Join(written, ",")
	if !slices.ContainsFunc(written, func(name string) bool { return !isNumeric(name) }) {
		return header{}, fmt.Errorf("has no header: its first line is %.60q", firstLine)
	}
	width := len(written)
	for width > 1 && written[width-1] == "" { // Lines may end with a separator.
		width--
	}
	h := header{written: written, names: distinctNames(written[:width])}
	for {
		cells, err := r.Read()
		switch {
		case errors.Is(err, io.EOF):
			return h, nil
		case errors.Is(err, csv.ErrFieldCount) && len(cells) == 1 && isBlank(cells[0]):
			continue
		case errors.Is(err, csv.ErrFieldCount):
			line, _ := r.FieldPos(0)
			return header{}, fmt.Errorf("has %s in line %d, but %d in its header, %.60q", program.Count(len(cells), "cell"), line, len(written), firstLine)
		case err != nil:
			return header{}, fmt.Errorf("is neither CSV nor JSON: %w", err)
		case !isBlank(strings.Join(cells[width:], "")):
			return header{}, fmt.Errorf("has values beyond the last name in its first line, %.60q, which must be the header", firstLine)
		}
		row := make([]field, width)
		for i, name := range h.names {
			row[i] = field{name: name, text: cells[i]}
		}
		if err := visit(row); err != nil {
			return header{}, err
		}
	}
}

// readHeader returns the first row without spaces around its names, and a reader for the other rows.
func readHeader(output []byte) (*csv.Reader, []string, error) {
	separator, err := detectSeparator(output)
	if err != nil {
		return nil, nil, err
	}
	r := newCSVReader(output, separator)
	names, err := readCells(r)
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
		cells, readErr := readCells(newCSVReader(output, separator))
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
	r, line := csv.NewReader(bytes.NewReader(output)), firstLineOf(output)
	r.Comma = separator
	// If the first line has a space after every separator, such spaces are layout in the other lines too.
	spaced := bytes.Count(line, []byte(string(separator)+" "))
	r.TrimLeadingSpace = separator != '\t' && spaced > 0 && spaced == bytes.Count(line, []byte(string(separator)))
	return r
}

func firstLineOf(output []byte) []byte {
	line, _, _ := bytes.Cut(bytes.TrimSpace(output), []byte("\n"))
	return line
}

func isBlank(text string) bool { return strings.TrimSpace(text) == "" }

func isNumeric(text string) bool {
	_, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	return err == nil || decimalComma.MatchString(text)
}

// valueLike matches values other than plain numbers: dates, times, amounts, measurements and truth values.
var valueLike = regexp.MustCompile(`(?i)^(` +
	`[-+(]?\p{Sc}?[.,]?\d[-+\d.,:/' tz]*(%|\p{Sc}|\)|[ap]m| \pL{1,3})?|` +
	`(\d{1,2}[-. ]+)?(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[-., ]+\d[\d, ]*|` +
	`true|false)$`)

// looksLikeData reports whether a cell is more likely a value than the name of a column.
func looksLikeData(cell string) bool { return isNumeric(cell) || valueLike.MatchString(cell) }

// distinctNames names the columns that have no name, such as a data frame's index, and numbers those with equal names.
func distinctNames(written []string) []string {
	names, taken := make([]string, len(written)), map[string]bool{}
	for i, name := range written {
		for name = cmp.Or(name, "column_"+strconv.Itoa(i+1)); taken[name]; {
			name += "_" + strconv.Itoa(i+1)
		}
		names[i], taken[name] = name, true
	}
	return names
}
