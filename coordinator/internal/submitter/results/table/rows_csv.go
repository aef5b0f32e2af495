package table

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/draft/sheet"
)

// readCSVRows calls visit with each row below the header, and returns the header.
func readCSVRows(output []byte, visit func([]field) error) (header, error) {
	r, written, err := sheet.ReadHeader(output)
	if err != nil {
		return header{}, fmt.Errorf("is neither CSV nor JSON: %w", err)
	}
	firstLine := strings.Join(written, ",")
	if !slices.ContainsFunc(written, func(name string) bool { return !sheet.IsNumeric(name) }) {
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
		case errors.Is(err, csv.ErrFieldCount) && len(cells) == 1 && sheet.IsBlank(cells[0]):
			continue
		case errors.Is(err, csv.ErrFieldCount):
			line, _ := r.FieldPos(0)
			return header{}, fmt.Errorf("has %s in line %d, but %d in its header, %.60q", program.Count(len(cells), "cell"), line, len(written), firstLine)
		case err != nil:
			return header{}, fmt.Errorf("is neither CSV nor JSON: %w", err)
		case !sheet.IsBlank(strings.Join(cells[width:], "")):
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
