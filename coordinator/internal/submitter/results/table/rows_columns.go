package table

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"idlegrid/agent/program"
	"idlegrid/jobs"
)

// ParseColumns parses the value of --columns: names separated by commas.
func ParseColumns(text string) ([]string, error) {
	names := strings.Split(text, ",")
	for i, name := range names {
		switch names[i] = strings.TrimSpace(name); {
		case names[i] == "":
			return nil, jobs.Errorf(jobs.Invalid, "--columns %.80q: name %d is empty", text, i+1)
		case slices.Contains(names[:i], names[i]):
			return nil, jobs.Errorf(jobs.Invalid, "--columns %.80q: the name %.80q is repeated", text, names[i])
		}
	}
	return names, nil
}

// readNamedRows calls visit with each line of a CSV output whose columns the user has named. It returns their separator, or 0.
func readNamedRows(output []byte, columns []string, visit func([]field) error) (separator rune, err error) {
	if isJSON(output) {
		return 0, errors.New("is JSON, which names its own columns, but --columns is for CSV")
	}
	r, err := newDataReader(output, len(columns))
	if err != nil {
		return 0, err
	}
	if len(columns) > 1 {
		separator = r.Comma
	}
	return separator, readNamedLines(r, columns, visit)
}

func readNamedLines(r *csv.Reader, columns []string, visit func([]field) error) error {
	for first := true; ; first = false {
		cells, err := readCells(r)
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("is not CSV: %w", err)
		}
		if cells = withoutLastSeparator(cells, len(columns)); len(cells) != len(columns) {
			line, _ := r.FieldPos(0)
			return fmt.Errorf("has %s in line %d, %.60q, but --columns names %d",
				program.Count(len(cells), "cell"), line, strings.Join(cells, string(r.Comma)), len(columns))
		}
		switch {
		case first && slices.EqualFunc(cells, columns, isSameName):
			continue
		case first && hasAllNames(cells, columns):
			return fmt.Errorf("has the header %.60q, but --columns gives these names in another order", strings.Join(cells, ","))
		}
		row := make([]field, len(columns))
		for i, name := range columns {
			row[i] = field{name: name, text: cells[i]}
		}
		if err := visit(row); err != nil {
			return err
		}
	}
}

var objectStart = regexp.MustCompile(`^[\[\s]*\{\s*["}]`)

// isJSON distinguishes JSON from CSV whose first cell starts with a bracket.
func isJSON(output []byte) bool {
	line := firstLineOf(output)
	return objectStart.Match(output) || bytes.HasPrefix(line, []byte("[")) && json.Valid(line)
}

// decimalComma matches a number such as 1,5 or -1.234,5.
var decimalComma = regexp.MustCompile(`^\s*[-+]?\d[\d.]*,\d+([eE][-+]?\d+)?\s*$`)

// newDataReader returns a reader for CSV without a header. It detects the separator as for a header, with two exceptions,
// because values contain more punctuation than names: decimal commas separate nothing, and a tie is decided by all lines.
func newDataReader(output []byte, width int) (*csv.Reader, error) {
	separator, err := detectSeparator(output)
	if err != nil {
		return nil, fmt.Errorf("is not CSV: %w", err)
	}
	line := string(firstLineOf(output))
	hasOtherComma := func(cell string) bool { return strings.Contains(cell, ",") && !decimalComma.MatchString(cell) }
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
		if cells, err := readCells(r); err != nil || len(withoutLastSeparator(cells, width)) != width {
			return errors.Is(err, io.EOF)
		}
	}
}

// readCells returns the next line that is not blank, with any number of cells.
func readCells(r *csv.Reader) ([]string, error) {
	r.FieldsPerRecord = -1
	for {
		if cells, err := r.Read(); err != nil || len(cells) > 1 || cells[0] == "" || !isBlank(cells[0]) { // "" was quoted.
			return cells, err
		}
	}
}

// withoutLastSeparator drops the extra, empty cell of a line that ends with a separator.
func withoutLastSeparator(cells []string, width int) []string {
	if len(cells) == width+1 && isBlank(cells[width]) {
		return cells[:width]
	}
	return cells
}

func isSameName(cell, name string) bool { return strings.EqualFold(strings.TrimSpace(cell), name) }

func hasAllNames(cells, names []string) bool {
	for _, name := range names {
		if !slices.ContainsFunc(cells, func(cell string) bool { return isSameName(cell, name) }) {
			return false
		}
	}
	return true
}
