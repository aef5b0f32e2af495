package table

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"

	"idlegrid/coordinator/internal/submitter/draft/sheet"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
)

const (
	// maxJoinedOutput bounds the output of one unit that is read as rows, in bytes.
	maxJoinedOutput = 256 << 20
	// maxJoinedColumns is the number of columns that a spreadsheet has.
	maxJoinedColumns = 16384
)

// join combines the rows of all units' outputs under one header.
type join struct {
	separator  rune // see checkSeparator
	spool      *Spool
	units      *results.Rows
	parameters results.Parameters
	named      []string // the columns of outputs without a header, if the user gave them

	columns   []string       // of the outputs, in the order in which they first appear
	positions map[string]int // in columns
	ascii     bool
	changes   Changes

	header     header // of the first CSV output
	headerUnit uint64
}

// WriteRows writes the rows that the units' outputs contain, each beside its unit's parameters, and gives the file its name.
// If columns are given, the outputs are CSV in which every line is a row, except for a first line that has those names.
func (t *File) WriteRows(units *results.Rows, p results.Parameters, s *Spool, columns []string) (Changes, error) {
	j, err := newJoin(units, p, s, columns)
	if err != nil {
		return Changes{}, err
	}
	write := j.writeJSONLines
	if t.csv {
		write = j.writeCSV
	}
	err = t.commit(&j.changes, write)
	return j.changes, err
}

// WriteRowsCSV writes the same bytes as File.WriteRows does to a .csv file. If the rows cannot be joined, it writes nothing.
func WriteRowsCSV(w io.Writer, units *results.Rows, p results.Parameters, s *Spool) (Changes, error) {
	j, err := newJoin(units, p, s, nil)
	if err != nil {
		return Changes{}, err
	}
	err = j.writeCSV(w)
	return j.changes, err
}

func newJoin(units *results.Rows, p results.Parameters, s *Spool, columns []string) (*join, error) {
	j := &join{spool: s, units: units, parameters: p, named: columns, positions: map[string]int{}, ascii: isASCIIText(p.Columns()...)}
	for _, name := range columns {
		j.addColumn(name)
	}
	return j, j.findColumns()
}

// findColumns reads all outputs once, so that nothing is written unless they can be joined.
func (j *join) findColumns() error {
	total := 0
	err := j.spool.eachOutput(j.units, maxJoinedOutput, func(unit results.Row, output []byte) error {
		before := total
		h, err := readRows(output, j.named, func(row []field) error {
			for _, f := range row {
				j.addColumn(f.name)
				j.ascii = j.ascii && isASCIIText(f.text)
			}
			total++
			return nil
		})
		for _, name := range h.names {
			j.addColumn(name)
		}
		if err = cmp.Or(err, j.checkHeader(unit.Unit, h), j.checkSeparator(h.separator)); err == nil && len(j.columns) > maxJoinedColumns {
			err = fmt.Errorf("makes the table wider than %d columns", maxJoinedColumns)
		}
		if err != nil {
			return j.refuse(fmt.Sprintf("%s of unit %d %v", j.spool.source(), unit.Unit, err))
		}
		if total == before && j.spool.has(unit) {
			j.changes.WithoutRows++
		}
		j.ascii = j.ascii && isASCIIText(j.parameters.Values(unit.Unit)...)
		return nil
	})
	if err == nil && total == 0 && j.changes.WithoutRows > 0 && len(j.named) == 0 {
		return j.refuse(fmt.Sprintf("no unit has a row below a header in its %s", j.spool.source()))
	}
	return err
}

func (j *join) refuse(message string) error {
	expected := "CSV with a header, or JSON objects"
	option := "; for CSV without a header, name its columns with --columns a,b"
	if len(j.named) > 0 {
		expected, option = "CSV with one cell for each name in --columns", "; for JSON, omit --columns"
	}
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "--rows: %w", JoinError(message)),
		"each unit must give %s, and nothing else: print messages to standard error, or name a result file with --from%s", expected, option)
}

// JoinError is why the units' output cannot be joined. It names no flag.
type JoinError string

func (e JoinError) Error() string { return string(e) }

func (j *join) addColumn(name string) {
	if _, known := j.positions[name]; !known {
		j.positions[name], j.columns = len(j.columns), append(j.columns, name)
		j.ascii = j.ascii && isASCIIText(name)
	}
}

// checkHeader refuses a header that shares no name with the first one, because both are probably data. Units may have optional
// columns. It also records the first header that looks like data.
func (j *join) checkHeader(unit uint64, h header) error {
	if h.names == nil || slices.Equal(h.names, j.header.names) {
		return nil
	}
	if j.changes.DoubtfulHeader == "" && slices.ContainsFunc(h.written, sheet.LooksLikeData) {
		j.changes.DoubtfulHeader = h.String()
	}
	if j.header.names == nil {
		j.header, j.headerUnit = h, unit
		return nil
	}
	isSharedName := func(cell string) bool {
		return cell != "" && slices.Contains(j.header.written, cell) && !sheet.LooksLikeData(cell)
	}
	if slices.ContainsFunc(h.written, isSharedName) {
		return nil
	}
	return fmt.Errorf("starts with %.60q, and that of unit %d with %.60q", h, j.headerUnit, j.header)
}

// checkSeparator refuses outputs without a header that seem to have different separators, because one of the guesses is wrong.
func (j *join) checkSeparator(separator rune) error {
	if j.separator = cmp.Or(j.separator, separator); separator != 0 && separator != j.separator {
		return fmt.Errorf("seems to be separated by %q, and an earlier one by %q: put quotes around the cells", separator, j.separator)
	}
	return nil
}

// leadingColumns returns the names of the columns before those of the outputs, which keep their names.
func (j *join) leadingColumns() []string {
	unit := prefixClashes([]string{"unit"}, j.columns)
	return append(unit, prefixClashes(j.parameters.Columns(), slices.Concat(j.columns, unit))...)
}

func (j *join) eachRow(visit func(unit uint64, row []field) error) error {
	return j.spool.eachOutput(j.units, maxJoinedOutput, func(unit results.Row, output []byte) error {
		_, err := readRows(output, j.named, func(row []field) error { return visit(unit.Unit, row) })
		return err
	})
}

func (j *join) writeCSV(w io.Writer) error {
	leading := j.leadingColumns()
	out, err := startCSV(w, j.ascii, slices.Concat(leading, j.columns), &j.changes)
	if err != nil {
		return err
	}
	cells := make([]string, len(leading)+len(j.columns))
	err = j.eachRow(func(unit uint64, row []field) error {
		clear(cells)
		cells[0] = strconv.FormatUint(unit, 10)
		copy(cells[1:], j.parameters.Values(unit))
		for _, f := range row {
			cells[len(leading)+j.positions[f.name]] = f.text
		}
		return out.write(cells)
	})
	return cmp.Or(err, out.flush())
}

func (j *join) writeJSONLines(w io.Writer) error {
	leading := j.leadingColumns()
	quoted := func(text string) []byte {
		b, _ := json.Marshal(text) // Encoding a string cannot fail.
		return b
	}
	return j.eachRow(func(unit uint64, row []field) error {
		line := fmt.Appendf(nil, "{%s:%d", quoted(leading[0]), unit)
		for i, value := range j.parameters.Values(unit) {
			line = fmt.Appendf(line, ",%s:%s", quoted(leading[i+1]), quoted(value))
		}
		for _, f := range row {
			if f.json == nil {
				f.json = quoted(f.text)
			}
			line = fmt.Appendf(line, ",%s:%s", quoted(f.name), f.json)
		}
		_, err := w.Write(append(line, "}\n"...))
		return err
	})
}
