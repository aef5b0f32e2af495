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
	"idlegrid/coordinator/internal/submitter/draft/sheet"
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
	r, err := sheet.NewDataReader(output, len(columns))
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
		cells, err := sheet.ReadCells(r)
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("is not CSV: %w", err)
		}
		if cells = sheet.WithoutLastSeparator(cells, len(columns)); len(cells) != len(columns) {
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
	line := sheet.FirstLine(output)
	return objectStart.Match(output) || bytes.HasPrefix(line, []byte("[")) && json.Valid(line)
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
