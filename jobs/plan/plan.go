// Package plan resolves a manifest into the blobs that a job needs, and the command line, environment, seed and files of each
// unit. Agents, gridctl and the coordinator all read jobs through it, so a unit is the same wherever it runs.
package plan

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/manifest"
)

// ReadBlob returns the bytes of a blob of the job.
type ReadBlob func(jobs.Blob) ([]byte, error)

// Contents lists a job's files. Unlike a Plan it needs only the input list, and works for jobs that this version cannot run.
type Contents struct {
	Manifest *manifest.Manifest
	// Listed is the job's input list. If its inputs are packed, that names blobs rather than files; see AllInputs.
	Listed []manifest.Input

	index  *manifest.Index  // nil: every input is a blob
	common []manifest.Input // the entries of index that all units need
}

// List reads a job's input list. It wraps the errors of read; a malformed list is an error of kind jobs.Invalid.
func List(m *manifest.Manifest, read ReadBlob) (*Contents, error) {
	c := &Contents{Manifest: m}
	if m.Inputs.IsZero() {
		return c, nil
	}
	data, err := read(m.Inputs)
	if err != nil {
		return nil, fmt.Errorf("list of inputs: %w", err)
	}
	if c.Listed, err = manifest.DecodeInputs(data); err != nil {
		return nil, err
	}
	return c, nil
}

// ListFiles is List, but also reads the index of packed files. It keeps the bytes that read returns.
func ListFiles(m *manifest.Manifest, read ReadBlob) (*Contents, error) {
	if m.IsEncrypted() {
		return nil, jobs.Errorf(jobs.Denied, "job %s is confidential, and its files are encrypted", m.Name)
	}
	c, err := List(m, read)
	if err != nil || !m.IsPacked() {
		return c, err
	}
	found := c.withRole(manifest.RoleIndex, "")
	if len(found) != 1 || found[0].Blob.Size > manifest.MaxIndex {
		return nil, jobs.Errorf(jobs.Invalid, "expected one index of at most %d MiB", manifest.MaxIndex>>20)
	}
	data, err := read(found[0].Blob)
	if err != nil {
		return nil, fmt.Errorf("index of inputs: %w", err)
	}
	if c.index, err = manifest.OpenIndex(data, c.Listed); err != nil {
		return nil, err
	}
	for in := range c.AllInputs() {
		if c.Manifest.RoleOf(in) != manifest.RolePerUnit {
			c.common = append(c.common, in)
		}
	}
	return c, nil
}

// AllInputs yields the inputs in every role, sorted by path.
func (c *Contents) AllInputs() iter.Seq[manifest.Input] {
	if c.index == nil {
		return slices.Values(c.Listed)
	}
	return func(yield func(manifest.Input) bool) {
		for i := range c.index.Len() {
			if !yield(c.index.At(i)) {
				return
			}
		}
	}
}

// input returns the input at a position of AllInputs.
func (c *Contents) input(position int) manifest.Input {
	if c.index != nil {
		return c.index.At(position)
	}
	return c.Listed[position]
}

func (c *Contents) find(path string) (position int, found bool) {
	if c.index != nil {
		return c.index.Find(path)
	}
	return slices.BinarySearchFunc(c.Listed, path, func(in manifest.Input, path string) int { return strings.Compare(in.Path, path) })
}

// Ranges returns where the bytes of a packed or split input are. It returns nil for a blob that is stored as it is.
func (c *Contents) Ranges(file jobs.Blob) []manifest.Range {
	if c.index == nil {
		return nil
	}
	return c.index.Ranges(file)
}

// AllBlobs returns every blob of the job once, those that the manifest itself names first.
func (c *Contents) AllBlobs() []jobs.Blob {
	all := c.Manifest.Blobs()
	for _, in := range c.Listed {
		all = append(all, in.Blob)
	}
	return lists.Unique(all)
}

// Shared returns the files that every unit sees.
func (c *Contents) Shared() []manifest.Input { return c.withRole(manifest.RoleShared, "") }

// Packages returns the environment of a platform, in link order.
func (c *Contents) Packages(platform string) []manifest.Input {
	return c.withRole(manifest.RolePackage, manifest.PackageFolder(platform))
}

// withRole returns inputs in a role other than manifest.RolePerUnit.
func (c *Contents) withRole(role manifest.Role, prefix string) (found []manifest.Input) {
	inputs := c.Listed
	if c.index != nil {
		inputs = c.common
	}
	for _, in := range inputs {
		if c.Manifest.RoleOf(in) == role && strings.HasPrefix(in.Path, prefix) {
			found = append(found, in)
		}
	}
	return found
}

// Plan describes every unit of a job. It is immutable and safe for concurrent use.
type Plan struct {
	*Contents
	Identity jobs.Digest // see manifest.Manifest.Identity

	table  *manifest.Table
	lookup *lookup // a pointer, because Plan must stay comparable
}

// lookup indexes a plan's inputs.
type lookup struct {
	shared     map[jobs.Blob]bool
	companions map[string][]int // positions in AllInputs, by manifest.Input.CompanionOf
	// sharedCompanions is a digest of the shared inputs that have CompanionOf, or zero if there are none.
	sharedCompanions jobs.Digest
}

// IsShared reports whether every unit needs a blob.
func (p *Plan) IsShared(b jobs.Blob) bool { return p.lookup != nil && p.lookup.shared[b] }

// Open reads a job's input list and unit table. It wraps the errors of read. It keeps the bytes that read returns, and decodes a unit's
// files only when they are needed.
func Open(m *manifest.Manifest, read ReadBlob) (*Plan, error) {
	contents, err := ListFiles(m, read)
	if err != nil {
		return nil, err
	}
	shared, companions := map[jobs.Blob]bool{}, map[string][]int{}
	p := &Plan{Contents: contents, table: &manifest.Table{}, lookup: &lookup{shared: shared, companions: companions}}
	for _, b := range m.Blobs() {
		shared[b] = true
	}
	position := 0
	for in := range p.AllInputs() {
		if p.Manifest.RoleOf(in) != manifest.RolePerUnit {
			shared[in.Blob] = true
		}
		switch {
		case in.CompanionOf == "", in.CompanionOf == manifest.EarlierOutput:
		case in.Role == manifest.RolePerUnit:
			companions[in.CompanionOf] = append(companions[in.CompanionOf], position)
		default:
			p.lookup.sharedCompanions = (&Unit{Inputs: []manifest.Input{in}}).digest(p.lookup.sharedCompanions)
		}
		position++
	}
	if p.Identity, err = contents.identity(); err != nil {
		return nil, err
	}
	if err := p.loadTable(read); err != nil {
		return nil, err
	}
	switch {
	case m.Original(m.Units-1) >= p.table.Units(), m.IsSubset() && m.Original(m.Units-1) >= uint64(len(p.table.Subset)):
		return nil, jobs.Errorf(jobs.Invalid, "job %s has more units than its unit table", m.Name)
	case m.IsNative() && len(m.Args) == 0:
		return nil, jobs.Errorf(jobs.Invalid, "job %s has no command", m.Name)
	}
	if err := p.table.Check(m); err != nil {
		return nil, err
	}
	return p, nil
}

func (p *Plan) loadTable(read ReadBlob) error {
	found := p.withRole(manifest.RoleTable, "")
	if len(found) == 0 {
		return nil
	}
	if len(found) > 1 || found[0].Blob.Size > manifest.MaxPackedTable {
		return jobs.Errorf(jobs.Invalid, "expected one unit table of at most %d MiB", manifest.MaxPackedTable>>20)
	}
	data, err := read(found[0].Blob)
	if err != nil {
		return fmt.Errorf("unit table: %w", err)
	}
	p.table, err = manifest.OpenTable(data)
	return err
}
