package upload

import (
	"slices"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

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
	encoded, err := table.Only(units, m.First).Encode()
	if err != nil {
		return nil, err
	}
	subset := b.derive(slices.DeleteFunc(slices.Clone(b.Inputs), func(in manifest.Input) bool {
		return in.Role == manifest.RoleTable || in.Role == manifest.RolePerUnit && !needed[in.Path]
	}))
	subset.addTable(encoded)
	changed := subset.build.Manifest
	changed.Bundle = uint32((uint64(m.Bundle)*uint64(len(units)) + m.Units - 1) / m.Units)
	changed.Units, changed.Features = uint64(len(units)), append(changed.Features, manifest.FeatureSubset)
	changed.Reused = uint32(m.Units - changed.Units)
	return subset.finish(false)
}

// table returns the job's unit table, or an empty one. It shares the build's bytes.
func (b *Build) table() (*manifest.Table, error) {
	i := slices.IndexFunc(b.Inputs, func(in manifest.Input) bool { return in.Role == manifest.RoleTable })
	if i < 0 {
		return &manifest.Table{}, nil
	}
	data, err := b.ReadBlob(b.Inputs[i].Blob)
	if err != nil {
		return nil, err
	}
	return manifest.OpenTable(data)
}
