package results

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"idlegrid/agent/program"
	"idlegrid/jobs"
)

// Parameters names the file or parameter values of each unit. *plan.Plan implements it.
type Parameters interface {
	Columns() []string
	// Values returns one value for each column.
	Values(unit uint64) []string
}

// NoParameters is for a job whose units differ only by number.
type NoParameters struct{}

// Columns implements Parameters.
func (NoParameters) Columns() []string { return nil }

// Values implements Parameters.
func (NoParameters) Values(uint64) []string { return nil }

// DescribeParameters returns a unit's parameters as one short line, such as "rate=0.5, city=Bern".
func DescribeParameters(p Parameters, unit uint64) string {
	const maxBytes = 200
	var pairs []string
	values := p.Values(unit)
	for i, name := range p.Columns() {
		pairs = append(pairs, name+"="+values[i])
	}
	text := strings.Join(pairs, ", ")
	return program.Shorten(text, maxBytes)
}

// SetParameters makes units.json and each new meta.json show the units' parameters. Call it before Put and Save.
func (f *Folder) SetParameters(p Parameters) { f.parameters = p }

// Parameters returns those of SetParameters. The error is for a folder whose job's parameters could not be read.
func (f *Folder) Parameters() (Parameters, error) {
	if f.parameters == nil {
		return nil, jobs.Errorf(jobs.Unavailable, "the units' parameters are unavailable")
	}
	return f.parameters, nil
}

// ParametersJSON returns a unit's parameters as an object with its keys in column order, or nil if there are none.
func ParametersJSON(p Parameters, unit uint64) json.RawMessage {
	if p == nil {
		return nil
	}
	var object []byte
	values := p.Values(unit)
	for i, name := range p.Columns() {
		key, _ := json.Marshal(name) // Encoding a string cannot fail.
		value, _ := json.Marshal(values[i])
		object = fmt.Appendf(object, ",%s:%s", key, value)
	}
	if object == nil {
		return nil
	}
	object[0] = '{'
	return append(object, '}')
}

// savedParameters are parameters read back from units.json. Each distinct value is stored once.
type savedParameters struct {
	columns  []string
	distinct []string
	cells    []uint32 // indexes into distinct, unit by unit
}

func (p *savedParameters) Columns() []string { return p.columns }

func (p *savedParameters) Values(unit uint64) []string {
	values := make([]string, len(p.columns))
	for i, cell := range p.cells[unit*uint64(len(values)):][:len(values)] {
		values[i] = p.distinct[cell]
	}
	return values
}

// SavedParameters reads the parameters that an earlier Save wrote, for use when the grid no longer has the job's files.
func (f *Folder) SavedParameters() (Parameters, error) {
	incomplete := jobs.Errorf(jobs.Corrupt, "%s does not list the parameters of every unit", indexFile)
	p, indexOf, units := &savedParameters{}, map[string]uint32{}, uint64(0)
	err := f.eachIndexEntry(func(row indexEntry) error {
		if units++; units == 1 {
			p.columns = row.Parameters.keys
		} else if !slices.Equal(row.Parameters.keys, p.columns) {
			return incomplete
		}
		for _, value := range row.Parameters.values {
			if _, known := indexOf[value]; !known {
				indexOf[value], p.distinct = uint32(len(p.distinct)), append(p.distinct, value)
			}
			p.cells = append(p.cells, indexOf[value])
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if units != f.job.Units {
		return nil, incomplete
	}
	return p, nil
}

// orderedObject is a JSON object of strings that keeps the order of its keys.
type orderedObject struct{ keys, values []string }

func (o *orderedObject) UnmarshalJSON(text []byte) error {
	d := json.NewDecoder(bytes.NewReader(text))
	if _, err := d.Token(); err != nil {
		return err
	}
	for d.More() {
		var value string
		key, err := d.Token()
		if err := cmp.Or(err, d.Decode(&value)); err != nil {
			return err
		}
		o.keys, o.values = append(o.keys, fmt.Sprint(key)), append(o.values, value)
	}
	return nil
}
