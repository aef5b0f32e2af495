package manifest

import (
	"fmt"
	"iter"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"idlegrid/jobs"
	"idlegrid/jobs/yamlfile"
	gridv1 "idlegrid/proto/grid/v1"
)

// The bounds of a Table. Every agent that works on a job holds its table in memory.
const (
	// MaxTable bounds the file that a Table is read from, in bytes, and the encoded Table of a job whose inputs are not packed.
	MaxTable = 16 << 20
	// MaxPackedTable bounds every encoded Table, in bytes. It has room for the paths of MaxFiles files.
	MaxPackedTable = 96 << 20
	// MaxColumns bounds the parameters of a job.
	MaxColumns = 256
	// MaxValue bounds one value, in bytes: values travel in command lines and environment variables.
	MaxValue = 32 << 10
	// maxCommand bounds the expanded arguments and variables of a unit, in bytes.
	maxCommand = 1 << 20
)

// groupsField is the number of UnitTable.groups.
const groupsField protowire.Number = 5

// olderSubsetGuard names a column without values, which releases up to 0.0.2103 stored in a table with a Subset. It is not data.
const olderSubsetGuard = "(upgrade gridctl to read this job)"

// Table holds the values and files that differ between units. The zero Table describes units that differ only by number.
type Table struct {
	Columns []Column
	// Product makes the units all combinations of the columns' values, the first column slowest. Otherwise unit n is row n.
	Product bool
	Inputs  []string            // templates of each unit's own inputs
	Stdin   string              // template of each unit's standard input; "": the job's
	Groups  map[string][]string // the files behind each expanded template that is a glob or a folder
	// Subset, if set, lists the units that the job runs, in ascending order. The methods take these numbers, not the job's.
	Subset []uint64

	encodedGroups map[string][]byte // FileGroup messages, which OpenTable keeps instead of Groups
}

// Column is a placeholder and its values.
type Column struct {
	Name   string
	Values []string
}

// Variable returns the name of the environment variable that has the column's value.
func (c Column) Variable() string {
	return "GRID_PARAM_" + strings.Map(func(r rune) rune {
		if r < 0x80 && !IsAlphanumeric(r) {
			return '_'
		}
		return r
	}, c.Name)
}

// Units returns the number of units that the table has values for. Any number above MaxUnits means "at least".
func (t *Table) Units() uint64 {
	switch {
	case len(t.Columns) == 0:
		return MaxUnits + 1
	case !t.Product:
		return uint64(len(t.Columns[0].Values))
	}
	n := uint64(1)
	for _, c := range t.Columns {
		n = min(n*uint64(len(c.Values)), MaxUnits+1)
	}
	return n
}

// Row returns a unit's value in each column.
func (t *Table) Row(unit uint64) []string {
	row := make([]string, len(t.Columns))
	for column, position := range t.positions(unit) {
		row[column] = t.Columns[column].Values[position]
	}
	return row
}

// RowFrom is Row, followed by the value of ${unit} unless that counts from 0. The table may be nil.
func (t *Table) RowFrom(first, unit uint64) (row []string) {
	if t != nil {
		row = t.Row(unit)
	}
	if first != 0 {
		row = append(row, strconv.FormatUint(first+unit, 10))
	}
	return row
}

// positions yields the index of each column, and of a unit's value in it.
func (t *Table) positions(unit uint64) iter.Seq2[int, uint64] {
	return func(yield func(int, uint64) bool) {
		rest := unit
		for i, c := range slices.Backward(t.Columns) {
			n := uint64(len(c.Values))
			if !yield(i, rest%n) {
				return
			}
			if t.Product {
				rest /= n
			}
		}
	}
}

// Values returns all placeholders of a unit; first is Manifest.First.
func (t *Table) Values(first, unit uint64) Values {
	v := Values{}
	for i, value := range t.Row(unit) {
		v[t.Columns[i].Name] = value
	}
	v[UnitPlaceholder] = strconv.FormatUint(first+unit, 10)
	return v
}

// Files returns the paths that one of the table's templates names for a unit.
func (t *Table) Files(template string, v Values) []string {
	name := path.Clean(v.Expand(template))
	if group, ok := t.group(name); ok {
		return group
	}
	return []string{name}
}

func (t *Table) group(name string) (paths []string, ok bool) {
	encoded, ok := t.encodedGroups[name]
	if !ok {
		paths, ok = t.Groups[name]
		return paths, ok
	}
	var p gridv1.FileGroup
	if err := proto.Unmarshal(encoded, &p); err != nil {
		panic(fmt.Sprintf("the bytes given to OpenTable have changed: %v", err))
	}
	return p.GetPaths(), true
}

// Check verifies that the table has every placeholder that the job uses, and that no expansion is excessively long.
func (t *Table) Check(m *Manifest) error {
	longest, size := map[string]int{UnitPlaceholder: 0}, 0
	for _, c := range t.Columns {
		longest[c.Name] = len(slices.MaxFunc(c.Values, func(a, b string) int { return len(a) - len(b) }))
		size += longest[c.Name]
	}
	measure := func(name string) (string, bool) {
		n, known := longest[name]
		size += n
		return "", known
	}
	texts := slices.Concat(m.Args, t.Inputs, []string{t.Stdin})
	for _, e := range m.Env {
		texts = append(texts, e.Value)
	}
	for _, text := range texts {
		if _, err := expand(text, measure); err != nil {
			return jobs.Errorf(jobs.Unsupported, "job %s: %q %w", m.Name, text, err)
		}
	}
	if size > maxCommand {
		return jobs.Errorf(jobs.Invalid, "job %s: the values of one unit take up to %d bytes, at most %d are allowed", m.Name, size, maxCommand)
	}
	return nil
}

// Encode returns the table's canonical bytes. It refuses a table that OpenTable would refuse.
func (t *Table) Encode() ([]byte, error) { return t.EncodeWithin(MaxPackedTable) }

// EncodeWithin is Encode with a lower limit of bytes.
func (t *Table) EncodeWithin(limit int) ([]byte, error) {
	if err := t.check(); err != nil {
		return nil, err
	}
	p := &gridv1.UnitTable{Product: t.Product, Inputs: t.Inputs, Stdin: t.Stdin, Skips: skipsOf(t.Subset)}
	for _, c := range t.Columns {
		p.Columns = append(p.Columns, &gridv1.UnitColumn{Name: c.Name, Values: c.Values})
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(t.Groups)), maps.Keys(t.encodedGroups))
	slices.Sort(names)
	for _, name := range names {
		paths, _ := t.group(name)
		p.Groups = append(p.Groups, &gridv1.FileGroup{Name: name, Paths: paths})
	}
	if err := checkTableSize(proto.Size(p), limit); err != nil {
		return nil, err
	}
	return marshal(p)
}

// OpenTable reads a table and checks its bounds. It leaves Groups nil, and Files decodes a group when it is needed. It keeps b, which
// must not change afterwards.
func OpenTable(b []byte) (*Table, error) {
	if err := checkTableSize(len(b), MaxPackedTable); err != nil {
		return nil, err
	}
	p, groups, err := splitTable(b)
	if err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "decode the unit table: %w", err)
	}
	t := &Table{Product: p.GetProduct(), Inputs: p.GetInputs(), Stdin: p.GetStdin(), encodedGroups: groups}
	t.Subset = subsetOf(p.GetSkips())
	for _, c := range p.GetColumns() {
		if c.GetName() != olderSubsetGuard || len(c.GetValues()) > 0 {
			t.Columns = append(t.Columns, Column{Name: c.GetName(), Values: c.GetValues()})
		}
	}
	if err := t.check(); err != nil {
		return nil, err
	}
	return t, nil
}

// splitTable decodes a table except for its groups, which it checks and returns by name.
func splitTable(b []byte) (p *gridv1.UnitTable, groups map[string][]byte, err error) {
	p, groups = &gridv1.UnitTable{}, map[string][]byte{}
	for len(b) > 0 {
		field, typ, size := protowire.ConsumeField(b)
		if size < 0 {
			return nil, nil, protowire.ParseError(size)
		}
		if field == groupsField && typ == protowire.BytesType {
			_, _, tagSize := protowire.ConsumeTag(b)
			encoded, _ := protowire.ConsumeBytes(b[tagSize:])
			var group gridv1.FileGroup
			err = proto.Unmarshal(encoded, &group)
			groups[group.GetName()] = encoded
		} else {
			err = proto.UnmarshalOptions{Merge: true}.Unmarshal(b[:size], p)
		}
		if err != nil {
			return nil, nil, err
		}
		b = b[size:]
	}
	return p, groups, nil
}

func checkTableSize(size, limit int) error {
	if size > limit {
		return jobs.Errorf(jobs.Invalid, "the units' values take more than the limit of %d MiB", limit>>20)
	}
	return nil
}

func (t *Table) check() error {
	if len(t.Columns) > MaxColumns {
		return jobs.Errorf(jobs.Invalid, "%d parameters, at most %d are allowed", len(t.Columns), MaxColumns)
	}
	for _, c := range t.Columns {
		name := yamlfile.Clip(c.Name)
		if len(c.Values) == 0 || !t.Product && len(c.Values) != len(t.Columns[0].Values) {
			return jobs.Errorf(jobs.Invalid, "parameter %q does not have a value for every unit", name)
		}
		if i := slices.IndexFunc(c.Values, func(v string) bool { return len(v) > MaxValue || !validText(v) }); i >= 0 {
			return jobs.Errorf(jobs.Invalid, "value %d of %q is not a text of at most %d KiB", i+1, name, MaxValue>>10)
		}
	}
	return t.checkSubset()
}

// IsAlphanumeric reports whether a character is an ASCII letter or digit.
func IsAlphanumeric(r rune) bool { return 'a' <= r|0x20 && r|0x20 <= 'z' || '0' <= r && r <= '9' }
