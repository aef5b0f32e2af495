package plan

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// Unit is everything that distinguishes one unit of a job.
type Unit struct {
	Args   []string
	Env    []manifest.EnvVar
	Seed   [32]byte
	Inputs []manifest.Input // its own files, beside the shared ones
	Stdin  manifest.Input   // zero: the job's standard input
}

// Columns returns the names of the job's parameters, such as "file". If ${unit} does not count from 0, its value is the
// additional last column "${unit}".
func (p *Plan) Columns() (names []string) {
	for _, c := range p.table.Columns {
		names = append(names, c.Name)
	}
	if p.Manifest.First != 0 {
		names = append(names, "${unit}")
	}
	return names
}

// Values returns a unit's value for each of Columns.
func (p *Plan) Values(unit uint64) []string {
	unit = p.Manifest.Original(unit)
	row := p.table.Row(unit)
	if first := p.Manifest.First; first != 0 {
		row = append(row, strconv.FormatUint(first+unit, 10))
	}
	return row
}

// Args returns the expanded arguments of a unit, without resolving its files.
func (p *Plan) Args(unit uint64) []string {
	m := p.Manifest
	args, _ := p.table.Values(m.First, m.Original(unit)).Command(m)
	return args
}

// Unit resolves unit n, counted from 0. An error means that the job has no such unit or lacks one of its files.
func (p *Plan) Unit(n uint64) (*Unit, error) {
	m := p.Manifest
	if n >= m.Units {
		return nil, jobs.Errorf(jobs.Invalid, "job %s has no unit %d", m.Name, n)
	}
	n = m.Original(n)
	values := p.table.Values(m.First, n)
	u := &Unit{Seed: manifest.Seed(p.Identity, m.First+n)}
	u.Args, u.Env = values.Command(m)
	for i, value := range p.table.Row(n) {
		u.setDefault(p.table.Columns[i].Variable(), value)
	}
	if m.IsNative() {
		u.setDefault("GRID_UNIT", strconv.FormatUint(m.First+n, 10))
		u.setDefault("GRID_SEED", strconv.FormatUint(shortSeed(p.Identity, m.First+n), 10))
	}
	inputs, err := p.files(values, p.table.Inputs...)
	if err != nil {
		return nil, err
	}
	u.Inputs = slices.DeleteFunc(inputs, func(in manifest.Input) bool { return in.Role == manifest.RoleShared })
	if p.table.Stdin != "" {
		stdin, err := p.files(values, p.table.Stdin)
		if err != nil {
			return nil, err
		}
		if len(stdin) != 1 {
			return nil, jobs.Errorf(jobs.Invalid, "stdin of unit %d is not one file", n)
		}
		u.Stdin = stdin[0]
	}
	return u, nil
}

// files returns the inputs that templates name, sorted and each once.
func (p *Plan) files(values manifest.Values, templates ...string) (files []manifest.Input, err error) {
	positions := map[int]bool{}
	for _, template := range templates {
		for _, name := range p.table.Files(template, values) {
			i, found := slices.BinarySearchFunc(p.Inputs, name, func(in manifest.Input, name string) int { return strings.Compare(in.Path, name) })
			if !found {
				return nil, jobs.Errorf(jobs.Invalid, "the job has no input %.200q", name)
			}
			positions[i] = true
		}
	}
	for _, i := range slices.Sorted(maps.Keys(positions)) {
		files = append(files, p.Inputs[i])
	}
	return files, nil
}

// setDefault adds a variable unless job.yaml sets it.
func (u *Unit) setDefault(name, value string) {
	if !slices.ContainsFunc(u.Env, func(v manifest.EnvVar) bool { return v.Name == name }) {
		u.Env = append(u.Env, manifest.EnvVar{Name: name, Value: value})
	}
}

// shortSeed returns a seed of 31 bits, which R and C accept. A truncated hash would repeat within 50,000 units; multiplying by
// an odd number permutes the values, so no two units of a job share a seed.
func shortSeed(identity jobs.Digest, unit uint64) uint64 {
	offset, factor := binary.BigEndian.Uint64(identity[:]), binary.BigEndian.Uint64(identity[8:])|1
	return (offset + unit*factor) & math.MaxInt32
}
