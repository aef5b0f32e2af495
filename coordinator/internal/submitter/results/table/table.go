// Package table joins the output of a job's units into one CSV file, JSON Lines file or stream. A Spool holds the output until all
// units have arrived. A table has one row per unit (table.go), or the rows that the outputs themselves contain (join.go, rows*.go).
package table

import (
	"bufio"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"idlegrid/agent/peer/durable"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/jobs"
)

// maxCell bounds the output of one unit in a table, in bytes.
const maxCell = 16 << 20

// File is a table file that is being written. It replaces an existing file only when it is complete.
type File struct {
	// Check receives the changes of the complete table. An error keeps the file from getting its name. It is optional.
	Check func(Changes) error
	// OnComplete receives the digest of the complete table just before the file gets its name. It is optional.
	OnComplete func(content jobs.Digest)

	// Backups saves the table that this one replaces.
	Backups *undo.Backups

	name string
	temp *os.File
	csv  bool // otherwise JSON Lines
}

// Changes counts the CSV cells that do not show exactly what a unit had or wrote.
type Changes struct {
	Escaped int // prefixed with an apostrophe, because a spreadsheet would evaluate them
	Binary  int // not UTF-8 text; the invalid bytes are replaced
	Long    int // complete in the file, but longer than a spreadsheet cell

	WithoutRows int // accepted units that gave WriteRows no row
	// DoubtfulHeader is the first header that looks like data, with commas between its cells. It is untrusted.
	DoubtfulHeader string
}

// Create starts a table whose format is given by the file name's extension.
func Create(name string) (*File, error) { return create(name, durable.TempName()) }

// CreateFrom starts a table of a folder's results, and removes the partial one that a killed export has left.
func CreateFrom(f *results.Folder, name string) (*File, error) {
	suffix := f.ExportTempName()
	if err := durable.IgnoreMissing(os.Remove(name + suffix)); err != nil {
		return nil, err
	}
	return create(name, suffix)
}

func create(name, tempSuffix string) (*File, error) {
	extension := strings.ToLower(filepath.Ext(name))
	if extension != ".csv" && extension != ".jsonl" {
		return nil, jobs.Errorf(jobs.Invalid, "table %q: expected a file name that ends in .csv or .jsonl", name)
	}
	removeAbandoned(name)
	temp, err := os.OpenFile(name+tempSuffix, os.O_WRONLY|os.O_CREATE|os.O_EXCL, undo.TempPermissions(name, results.FilePermissions(false)))
	if err != nil {
		return nil, fmt.Errorf("create %s: %w", name, errors.Unwrap(err))
	}
	return &File{Backups: &undo.Backups{}, name: name, temp: temp, csv: extension == ".csv"}, nil
}

// removeAbandoned deletes the partial tables of this name that killed processes have left. It ignores errors, which do not
// affect the new table.
func removeAbandoned(name string) {
	const abandonedAfter = time.Hour // without a write
	entries, _ := os.ReadDir(filepath.Dir(name))
	for _, e := range entries {
		if suffix, ok := strings.CutPrefix(e.Name(), filepath.Base(name)); ok && durable.IsLeftOver(suffix) {
			if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > abandonedAfter {
				_ = os.Remove(name + suffix)
			}
		}
	}
}

// Close discards the table unless Write has succeeded.
func (t *File) Close() error {
	_ = t.temp.Close() // Write has closed a file that is kept.
	return durable.IgnoreMissing(os.Remove(t.temp.Name()))
}

// Write writes one row per unit and gives the file its name.
func (t *File) Write(rows *results.Rows, p results.Parameters, s *Spool) (changes Changes, err error) {
	err = t.commit(&changes, func(w io.Writer) error {
		if t.csv {
			return writeCSV(w, rows, p, s, &changes)
		}
		return writeJSONLines(w, rows, p, s)
	})
	return changes, err
}

// WriteCSV writes the same bytes as File.Write does to a .csv file. If a unit's output is too long, it writes nothing.
func WriteCSV(w io.Writer, rows *results.Rows, p results.Parameters, s *Spool) error {
	for row := range rows.All() {
		if err := s.checkSize(row, maxCell); err != nil {
			return err
		}
	}
	return writeCSV(w, rows, p, s, &Changes{})
}

func (t *File) commit(changes *Changes, write func(io.Writer) error) error {
	sum := sha256.New()
	out := bufio.NewWriter(io.MultiWriter(t.temp, sum))
	if err := cmp.Or(write(out), out.Flush(), t.temp.Sync(), t.temp.Close()); err != nil {
		return fmt.Errorf("write %s: %w", t.name, err)
	}
	if t.Check != nil {
		if err := t.Check(*changes); err != nil {
			return err
		}
	}
	if t.OnComplete != nil {
		t.OnComplete(jobs.Digest(sum.Sum(nil)))
	}
	err := t.Backups.Replace(t.temp.Name(), t.name)
	if rename, ok := errors.AsType[*os.LinkError](err); ok {
		return jobs.WithHint(fmt.Errorf("replace %s: %w", t.name, rename.Err), "close any program that has it open, or choose another name")
	}
	return err
}

func writeJSONLines(w io.Writer, rows *results.Rows, p results.Parameters, s *Spool) error {
	return s.eachOutput(rows, maxCell, func(row results.Row, text []byte) error { return WriteJSONLine(w, row, p, text) })
}

// WriteJSONLine writes a unit with its output as a line of a .jsonl table.
func WriteJSONLine(w io.Writer, row results.Row, p results.Parameters, text []byte) error {
	line := struct {
		Unit       uint64          `json:"unit"`
		Parameters json.RawMessage `json:"parameters,omitempty"`
		Status     string          `json:"status"`
		Reason     string          `json:"reason"`
		Stdout     string          `json:"stdout"`
		Exact      []byte          `json:"stdout_base64,omitempty"` // only if the output is not UTF-8
	}{Unit: row.Unit, Parameters: results.ParametersJSON(p, row.Unit), Status: row.Status.String(), Reason: row.Reason, Stdout: string(text)}
	if !utf8.Valid(text) {
		line.Exact = text
	}
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	return encoder.Encode(line)
}

func writeCSV(w io.Writer, rows *results.Rows, p results.Parameters, s *Spool, changes *Changes) error {
	ascii := isASCIIText(p.Columns()...) &&
		!rows.Any(func(r results.Row) bool {
			return !s.isASCII(r) || !isASCIIText(r.Reason) || !isASCIIText(p.Values(r.Unit)...)
		})
	fixed := []string{"unit", "status", "reason", "stdout"}
	out, err := startCSV(w, ascii, slices.Concat(fixed[:1], prefixClashes(p.Columns(), fixed), fixed[1:]), changes)
	if err != nil {
		return err
	}
	var cells []string
	err = s.eachOutput(rows, maxCell, func(row results.Row, text []byte) error {
		output, endsLine := strings.CutSuffix(string(text), "\n")
		if endsLine {
			output = strings.TrimSuffix(output, "\r")
		}
		cells = append(append(cells[:0], strconv.FormatUint(row.Unit, 10)), p.Values(row.Unit)...)
		cells = append(cells, row.Status.String(), row.Reason, output)
		return out.write(cells)
	})
	return cmp.Or(err, out.flush())
}
