package results

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// field is one value in a row of a unit's output.
type field struct {
	name, text string
	json       json.RawMessage // nil if the output is CSV
}

// readRows parses a unit's output as JSON or CSV, and calls visit with each row. It returns the header of a CSV output.
func readRows(output []byte, visit func([]field) error) (header []string, err error) {
	output = bytes.TrimPrefix(output, []byte("\uFEFF"))
	switch text := bytes.TrimSpace(output); {
	case len(text) == 0:
		return nil, nil
	case text[0] == '{' || text[0] == '[':
		return nil, readJSONRows(text, visit)
	}
	return readCSVRows(output, visit)
}

func readCSVRows(output []byte, visit func([]field) error) (header []string, err error) {
	var r *csv.Reader
	for _, separator := range ",;\t" { // The separator splits the header into the most names. In a tie, a comma is part of a name.
		candidate := csv.NewReader(bytes.NewReader(output))
		candidate.Comma = separator
		names, readErr := candidate.Read()
		if err = cmp.Or(err, readErr); readErr == nil && (r == nil || len(names) > 1 && len(names) >= len(header)) {
			r, header = candidate, names
		}
	}
	if r == nil {
		return nil, fmt.Errorf("is neither CSV nor JSON: %w", err)
	}
	if !slices.ContainsFunc(header, func(name string) bool { return !isNumeric(name) }) {
		return nil, fmt.Errorf("has no header: its first line is %.60q", strings.Join(header, ","))
	}
	header = distinctNames(header)
	for {
		cells, err := r.Read()
		switch {
		case errors.Is(err, io.EOF):
			return header, nil
		case errors.Is(err, csv.ErrFieldCount):
			line, _ := r.FieldPos(0)
			return nil, fmt.Errorf("has %d cells in line %d, but %d in its header", len(cells), line, len(header))
		case err != nil:
			return nil, fmt.Errorf("is neither CSV nor JSON: %w", err)
		}
		row := make([]field, len(cells))
		for i, cell := range cells {
			row[i] = field{name: header[i], text: cell}
		}
		if err := visit(row); err != nil {
			return nil, err
		}
	}
}

func isNumeric(text string) bool {
	_, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	return err == nil
}

// distinctNames names the columns that have no name, such as a data frame's index, and numbers those with equal names.
func distinctNames(header []string) []string {
	names, taken := make([]string, len(header)), map[string]bool{}
	for i, name := range header {
		for name = cmp.Or(name, "column_"+strconv.Itoa(i+1)); taken[name]; {
			name += "_" + strconv.Itoa(i+1)
		}
		names[i], taken[name] = name, true
	}
	return names
}

// stringOrNonNumber matches a JSON string, or one of the words that Python writes although JSON lacks them.
var stringOrNonNumber = regexp.MustCompile(`"(?:\\.|[^"\\])*"|NaN|-?Infinity`)

// readJSONRows reads a sequence of objects, or of arrays of objects.
func readJSONRows(text []byte, visit func([]field) error) error {
	if bytes.Contains(text, []byte("NaN")) || bytes.Contains(text, []byte("Infinity")) {
		text = stringOrNonNumber.ReplaceAllFunc(text, func(word []byte) []byte {
			if word[0] == '"' {
				return word
			}
			return strconv.AppendQuote(nil, string(word))
		})
	}
	for d := json.NewDecoder(bytes.NewReader(text)); ; {
		var value json.RawMessage
		if err := d.Decode(&value); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("starts like JSON, but is not: %w", err)
		}
		objects := []json.RawMessage{value}
		if value[0] == '[' {
			if err := json.Unmarshal(slices.Clone(value), &objects); err != nil {
				return err
			}
		}
		for _, object := range objects {
			row, err := fieldsOf(object)
			if err == nil {
				err = visit(row)
			}
			if err != nil {
				return err
			}
		}
	}
}

// fieldsOf returns the members of a JSON object in their order. A nested value becomes its JSON text, and null is empty.
func fieldsOf(object json.RawMessage) (row []field, err error) {
	d := json.NewDecoder(bytes.NewReader(object))
	if start, err := d.Token(); err != nil || start != json.Delim('{') {
		return nil, fmt.Errorf("has the JSON value %.40q, but a row must be an object", object)
	}
	for d.More() {
		var value json.RawMessage
		var compact bytes.Buffer
		name, err := d.Token()
		if err := cmp.Or(err, d.Decode(&value), json.Compact(&compact, value)); err != nil {
			return nil, err
		}
		f := field{name: fmt.Sprint(name), json: compact.Bytes()}
		if value[0] != '"' && value[0] != 'n' {
			f.text = compact.String()
		} else if err := json.Unmarshal(value, &f.text); err != nil {
			return nil, err
		}
		row = append(row, f)
	}
	return row, nil
}
