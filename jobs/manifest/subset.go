package manifest

import (
	"path"
	"slices"

	"idlegrid/jobs"
)

// MaxReusedUnits bounds the units of a job that reuses results: the submitter's PC keeps a file for each.
const MaxReusedUnits = 1_000_000

// Reuses reports whether the job was written with "reuse: true".
func (m *Manifest) Reuses() bool { return slices.Contains(m.Features, FeatureReuse) }

// IsSubset reports whether the job runs only the units in Table.Subset, because the submitter has the results of the others.
func (m *Manifest) IsSubset() bool { return slices.Contains(m.Features, FeatureSubset) }

// Only returns the table of a subset. The other units may have run in a confidential job, so their values are empty and their groups
// are left out. Every value keeps its position, from which agents derive a unit's number.
func (t *Table) Only(units []uint64, first uint64) *Table {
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
