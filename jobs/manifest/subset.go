package manifest

import (
	"path"
	"slices"

	"idlegrid/jobs"
)

// MaxReusedUnits bounds the units of a job that reuses results: the submitter's PC keeps a file for each.
const MaxReusedUnits = 1_000_000

// Reuses reports whether the job was written with "reuse: true".
func (m *Manifest) Reuses() bool { return slices.Contains(m.Features, featureReuse) }

// IsSubset reports whether the job runs only the units in Table.Subset, because the submitter has the results of the others.
func (m *Manifest) IsSubset() bool { return slices.Contains(m.Features, featureSubset) }

// Subset returns a job that runs some units of b, which must reuse results. units are in ascending order. Of the per-unit inputs
// it keeps only those whose paths are in needed. It has no values or file names of other units.
func (b *Build) Subset(units []uint64, needed map[string]bool) (*Build, error) {
	m := b.Manifest
	if !m.Reuses() || m.IsSubset() || len(units) == 0 || units[len(units)-1] >= m.Units {
		return nil, jobs.Errorf(jobs.Invalid, "job %s: a subset needs reuse, and at least one of the job's units", m.Name)
	}
	table, err := b.table()
	if err != nil {
		return nil, err
	}
	encoded, err := table.only(units, m.First).Encode()
	if err != nil {
		return nil, err
	}
	subset := b.derive(slices.DeleteFunc(slices.Clone(b.Inputs), func(in Input) bool {
		return in.Role == RoleTable || in.Role == RolePerUnit && !needed[in.Path]
	}))
	subset.addTable(encoded)
	changed := subset.build.Manifest
	changed.Bundle = uint32(ceilDiv(uint64(m.Bundle)*uint64(len(units)), m.Units))
	changed.Units, changed.Features = uint64(len(units)), append(changed.Features, featureSubset)
	return subset.finish(false)
}

// only returns the table of a subset. The other units may have run in a confidential job, so their values are empty and their groups
// are left out. Every value keeps its position, from which agents derive a unit's number.
func (t *Table) only(units []uint64, first uint64) *Table {
	kept := &Table{Product: t.Product, Inputs: t.Inputs, Stdin: t.Stdin, Groups: map[string][]string{}, Subset: units}
	for _, c := range t.Columns {
		kept.Columns = append(kept.Columns, Column{Name: c.Name, Values: make([]string, len(c.Values))})
	}
	for _, unit := range units {
		for column, position := range t.positions(unit) {
			kept.Columns[column].Values[position] = t.Columns[column].Values[position]
		}
		values := t.Values(first, unit)
		for _, template := range t.Inputs { // Stdin is never a group.
			name := path.Clean(values.Expand(template))
			if files, ok := t.group(name); ok {
				kept.Groups[name] = files
			}
		}
	}
	return kept
}

// table returns a copy of the job's unit table, or an empty one.
func (b *Build) table() (*Table, error) {
	i := slices.IndexFunc(b.Inputs, func(in Input) bool { return in.Role == RoleTable })
	if i < 0 {
		return &Table{}, nil
	}
	data, err := b.ReadBlob(b.Inputs[i].Blob)
	if err != nil {
		return nil, err
	}
	return DecodeTable(data)
}

// skipsOf encodes ascending numbers as the gaps between them, most of which take one byte.
func skipsOf(subset []uint64) (skips []uint64) {
	next := uint64(0)
	for _, unit := range subset {
		skips, next = append(skips, unit-next), unit+1
	}
	return skips
}

func subsetOf(skips []uint64) (subset []uint64) {
	next := uint64(0)
	for _, skip := range skips[:min(len(skips), MaxReusedUnits+1)] { // checkSubset refuses more, and sums that overflow.
		subset, next = append(subset, next+skip), next+skip+1
	}
	return subset
}

func (t *Table) checkSubset() error {
	limit := min(t.Units(), MaxReusedUnits)
	for i, unit := range t.Subset {
		if unit >= limit || i > 0 && unit <= t.Subset[i-1] {
			return jobs.Errorf(jobs.Invalid, "the subset of the unit table is not an ascending list of its units")
		}
	}
	return nil
}
