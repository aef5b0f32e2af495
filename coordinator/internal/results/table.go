package results

import (
	"bufio"
	"cmp"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
)

const (
	// maxCell bounds the output of one unit in a table, in bytes.
	maxCell = 16 << 20
	// maxSpreadsheetCell is the number of characters that a cell holds in Excel.
	maxSpreadsheetCell = 32767
)

// Table is a table file that is being written. It replaces an existing file only when it is complete.
type Table struct {
	name string
	temp *os.File
	csv  bool // otherwise JSON Lines
}

// Changes counts the CSV cells that do not show exactly what a unit had or wrote.
type Changes struct {
	Escaped int // prefixed with an apostrophe, because a spreadsheet would evaluate them
	Binary  int // not UTF-8 text; the invalid bytes are replaced
	Long    int // complete in the file, but longer than a spreadsheet cell
}

// CreateTable starts a table whose format is given by the file name's extension.
func CreateTable(name string) (*Table, error) {
	extension := strings.ToLower(filepath.Ext(name))
	if extension != ".csv" && extension != ".jsonl" {
		return nil, jobs.Errorf(jobs.Invalid, "table %q: expected a file name that ends in .csv or .jsonl", name)
	}
	temp, err := os.OpenFile(name+durable.TempName(), os.O_WRONLY|os.O_CREATE|os.O_EXCL, filePerm)
	if err != nil {
		return nil, fmt.Errorf("create %s: %w", name, errors.Unwrap(err))
	}
	return &Table{name: name, temp: temp, csv: extension == ".csv"}, nil
}

// Close discards the table unless Write has succeeded.
func (t *Table) Close() error {
	_ = t.temp.Close() // Write has closed a file that is kept.
	return ignoreMissing(os.Remove(t.temp.Name()))
}

// Write writes one row per unit and gives the file its name.
func (t *Table) Write(rows []Row, p Parameters, s *Spool) (changes Changes, err error) {
	out := bufio.NewWriter(t.temp)
	if t.csv {
		err = writeCSV(out, rows, p, s, &changes)
	} else {
		err = writeJSONLines(out, rows, p, s)
	}
	if err := cmp.Or(err, out.Flush(), t.temp.Sync(), t.temp.Close()); err != nil {
		return changes, fmt.Errorf("write %s: %w", t.name, err)
	}
	if err := durable.RetryWhileOpen(func() error { return os.Rename(t.temp.Name(), t.name) }); err != nil {
		return changes, jobs.WithHint(fmt.Errorf("replace %s: %w", t.name, errors.Unwrap(err)), "close any program that has it open, or choose another name")
	}
	return changes, nil
}

// eachCell calls write with each row and its unit's output.
func (s *Spool) eachCell(rows []Row, write func(Row, []byte) error) error {
	if err := s.buffer.Flush(); err != nil {
		return err
	}
	for _, row := range rows {
		output := s.output(row.Unit)
		if output.Size > maxCell {
			return jobs.WithHint(jobs.Errorf(jobs.Exhausted, "unit %d printed %d bytes, a table cell holds at most %d MiB", row.Unit, output.Size, maxCell>>20),
				"use --concat, or fetch a results folder")
		}
		text, err := output.Bytes()
		if err == nil {
			err = write(row, text)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func writeJSONLines(w io.Writer, rows []Row, p Parameters, s *Spool) error {
	type line struct {
		Unit       uint64          `json:"unit"`
		Parameters json.RawMessage `json:"parameters,omitempty"`
		Status     string          `json:"status"`
		Reason     string          `json:"reason"`
		Stdout     string          `json:"stdout"`
		Exact      []byte          `json:"stdout_base64,omitempty"` // only if the output is not UTF-8
	}
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	return s.eachCell(rows, func(row Row, text []byte) error {
		l := line{Unit: row.Unit, Parameters: parametersJSON(p, row.Unit), Status: row.Status.String(), Reason: row.Reason, Stdout: string(text)}
		if !utf8.Valid(text) {
			l.Exact = text
		}
		return encoder.Encode(l)
	})
}

func writeCSV(w io.Writer, rows []Row, p Parameters, s *Spool, changes *Changes) error {
	// Excel reads UTF-8 only after a byte order mark. Some other programs stumble over one, so ASCII tables have none.
	accented := func(cells ...string) bool { return !isASCII([]byte(strings.Join(cells, ""))) }
	if !s.ascii || accented(p.Columns()...) || slices.ContainsFunc(rows, func(r Row) bool { return accented(r.Reason) || accented(p.Values(r.Unit)...) }) {
		if _, err := io.WriteString(w, "\uFEFF"); err != nil {
			return err
		}
	}
	out := csv.NewWriter(w)
	write := func(cells []string) error {
		for i, cell := range cells {
			cells[i] = changes.safeCell(cell)
		}
		return out.Write(cells)
	}
	if err := write(csvHeader(p.Columns())); err != nil {
		return err
	}
	var cells []string
	err := s.eachCell(rows, func(row Row, text []byte) error {
		output, endsLine := strings.CutSuffix(string(text), "\n")
		if endsLine {
			output = strings.TrimSuffix(output, "\r")
		}
		cells = append(append(cells[:0], strconv.FormatUint(row.Unit, 10)), p.Values(row.Unit)...)
		cells = append(cells, row.Status.String(), row.Reason, output)
		return write(cells)
	})
	out.Flush()
	return cmp.Or(err, out.Error())
}

// csvHeader returns unique column names. A parameter with the name of a fixed column gets a prefix.
func csvHeader(parameters []string) []string {
	fixed := []string{"unit", "status", "reason", "stdout"}
	names := slices.Clone(parameters)
	for i, name := range names {
		if slices.Contains(fixed, name) {
			for slices.Contains(names, name) {
				name = "parameter_" + name
			}
			names[i] = name
		}
	}
	return slices.Concat(fixed[:1], names, fixed[1:])
}

// signedNumber matches the cells that start like a formula but are numbers, with a decimal point or comma.
var signedNumber = regexp.MustCompile(`^[-+](\d+[.,]?\d*|[.,]\d+)([eE][-+]?\d+)?$`)

// safeCell returns valid text that a spreadsheet does not evaluate as a formula.
func (c *Changes) safeCell(cell string) string {
	if !utf8.ValidString(cell) || strings.Contains(cell, "\x00") {
		cell = strings.ReplaceAll(strings.ToValidUTF8(cell, "\uFFFD"), "\x00", "\uFFFD")
		c.Binary++
	}
	if utf8.RuneCountInString(cell) > maxSpreadsheetCell {
		c.Long++
	}
	if text := strings.TrimSpace(cell); text != "" && strings.ContainsAny(text[:1], "=+-@") && !signedNumber.MatchString(text) {
		c.Escaped++
		return "'" + cell
	}
	return cell
}
