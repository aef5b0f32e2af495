package table

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"idlegrid/jobs/textfile"
)

// field is one value in a row of a unit's output.
type field struct {
	name, text string
	json       json.RawMessage // nil if the output is CSV
}

// header is the first line of a CSV output.
type header struct {
	written []string // its cells
	names   []string // distinct and not empty
	// separator is that of an output whose several columns the user has named.
	separator rune
}

func (h header) String() string { return strings.Join(h.written, ",") }

// readRows parses a unit's output as JSON or CSV, and calls visit with each row. If columns are given, the output is CSV that
// needs no header. Otherwise it returns the header of a CSV output.
func readRows(output []byte, columns []string, visit func([]field) error) (h header, err error) {
	if output, err = decodeText(output); err != nil {
		return h, err
	}
	switch text := bytes.TrimSpace(output); {
	case len(text) == 0:
		return h, nil
	case len(columns) > 0:
		h.separator, err = readNamedRows(output, columns, visit)
		return h, err
	case text[0] == '{' || text[0] == '[':
		return h, readJSONRows(text, visit)
	}
	return readCSVRows(output, visit)
}

// decodeText returns UTF-8 text. It follows a byte order mark, because PowerShell writes UTF-16, and refuses other encodings,
// because the bytes do not tell which one is meant.
func decodeText(output []byte) ([]byte, error) {
	if output = textfile.Decode(output); !utf8.Valid(output) {
		number := 0
		for line := range bytes.Lines(output) {
			if number++; !utf8.Valid(line) {
				return nil, fmt.Errorf("is not UTF-8 text in line %d: %.60q", number, line)
			}
		}
	}
	if !bytes.Contains(output, []byte("\n")) { // Excel for Mac ends lines with a carriage return alone.
		output = bytes.ReplaceAll(output, []byte("\r"), []byte("\n"))
	}
	return output, nil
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
