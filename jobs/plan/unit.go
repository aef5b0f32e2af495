package plan

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"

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
	// Key is the digest of everything that the unit's result depends on, except manifest.EarlierOutput. It is set only if the job reuses results.
	Key jobs.Digest
}

// position returns the place of one of the job's units among all units of its job.yaml. The two differ in a retry and in a subset.
func (p *Plan) position(unit uint64) uint64 {
	if unit = p.Manifest.Original(unit); p.Manifest.IsSubset() {
		return p.table.Subset[unit]
	}
	return unit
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
	return p.table.RowFrom(p.Manifest.First, p.position(unit))
}

// Args returns the expanded arguments of a unit, without resolving its files.
func (p *Plan) Args(unit uint64) []string {
	m := p.Manifest
	args, _ := p.table.Values(m.First, p.position(unit)).Command(m)
	return args
}

// Unit resolves unit n, counted from 0. An error means that the job has no such unit or lacks one of its files.
func (p *Plan) Unit(n uint64) (*Unit, error) {
	m := p.Manifest
	if n >= m.Units {
		return nil, jobs.Errorf(jobs.Invalid, "job %s has no unit %d", m.Name, n)
	}
	n = p.position(n)
	values := p.table.Values(m.First, n)
	u := &Unit{}
	u.Args, u.Env = values.Command(m)
	for i, value := range p.table.Row(n) {
		u.setDefault(p.table.Columns[i].Variable(), value)
	}
	own, err := p.positions(values, p.table.Inputs...)
	if err != nil {
		return nil, err
	}
	u.Inputs = p.perUnitFiles(own)
	if p.table.Stdin != "" {
		stdin, err := p.positions(values, p.table.Stdin)
		if err != nil {
			return nil, err
		}
		if len(stdin) != 1 {
			return nil, jobs.Errorf(jobs.Invalid, "stdin of unit %d is not one file", n)
		}
		u.Stdin = p.input(stdin[0])
	}
	p.seed(u, m.First+n)
	p.addCompanions(u, own)
	if m.AbsolutePath != "" && m.Reuses() { // A result that was computed without that path may be wrong.
		u.Key = jobs.DigestOf(append(u.Key[:], m.AbsolutePath...))
	}
	for _, v := range m.Region {
		u.setDefault(v.Name, v.Value)
	}
	return u, nil
}

// addCompanions gives a unit the companions of the inputs at some positions. They and the shared ones change its key, but not its seed.
func (p *Plan) addCompanions(u *Unit, positions []int) {
	named := len(u.Inputs)
	for _, in := range u.Inputs {
		positions = append(positions, p.lookup.companions[in.Stem()]...)
	}
	if u.Inputs = p.perUnitFiles(positions); len(u.Inputs) > named && p.Manifest.Reuses() {
		u.Key = u.digest(u.Key)
	}
	if shared := p.lookup.sharedCompanions; !shared.IsZero() && p.Manifest.Reuses() {
		u.Key = jobs.DigestOf(append(u.Key[:], shared[:]...))
	}
}

// seed gives a unit its seed and, if it is native, the variables GRID_UNIT and GRID_SEED.
func (p *Plan) seed(u *Unit, number uint64) {
	m, origin := p.Manifest, p.Identity
	// Adding a file or a row renumbers the units after it, so their results are reusable only if they do not know their numbers.
	numbered := !m.Reuses() || len(p.table.Columns) == 0
	if !numbered {
		number = 0
	}
	u.Seed = manifest.Seed(origin, number)
	if m.Reuses() {
		u.Key = u.digest(u.Seed)
		u.Seed = u.Key
	}
	if !m.IsNative() {
		return
	}
	if numbered {
		u.setDefault("GRID_UNIT", strconv.FormatUint(number, 10))
	} else {
		origin = u.Key
	}
	u.setDefault("GRID_SEED", strconv.FormatUint(shortSeed(origin, number), 10))
}

// digest covers a prefix and the unit's command, variables and files. Seeds depend on this encoding, so it must never change.
func (u *Unit) digest(prefix [32]byte) jobs.Digest {
	text := fmt.Appendf(prefix[:], "%d %d %d\x00", len(u.Args), len(u.Env), len(u.Inputs))
	for _, arg := range u.Args { // None of these texts contains NUL.
		text = fmt.Appendf(text, "%s\x00", arg)
	}
	for _, v := range u.Env {
		text = fmt.Appendf(text, "%s=%s\x00", v.Name, v.Value)
	}
	for _, in := range append(slices.Clip(u.Inputs), u.Stdin) {
		text = fmt.Appendf(text, "%s\x00%x %t\x00", in.Path, in.Blob.Digest[:], in.Executable)
	}
	return jobs.DigestOf(text)
}

// positions returns where the files that templates name are in AllInputs.
func (p *Plan) positions(values manifest.Values, templates ...string) (positions []int, err error) {
	for _, template := range templates {
		for _, name := range p.table.Files(template, values) {
			i, found := p.find(name)
			if !found {
				return nil, jobs.Errorf(jobs.Invalid, "the job has no input %.200q", name)
			}
			positions = append(positions, i)
		}
	}
	return positions, nil
}

// perUnitFiles returns the inputs at some positions that are not shared, sorted and each once.
func (p *Plan) perUnitFiles(positions []int) (files []manifest.Input) {
	for _, i := range slices.Compact(slices.Sorted(slices.Values(positions))) {
		if in := p.input(i); p.Manifest.RoleOf(in) != manifest.RoleShared {
			files = append(files, in)
		}
	}
	return files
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
