package jobfile

import (
	"cmp"
	"iter"
	"slices"

	"idlegrid/jobs/manifest"
	"idlegrid/jobs/upload"
)

// SourceKind is the way in which a file becomes part of a job.
type SourceKind int

// The kinds of Source.
const (
	SourceListed    SourceKind = iota // job.yaml names it, its folder, or a glob that matches it
	SourceImported                    // a script imports it
	SourceCompanion                   // it belongs to another file, as a database's log does
	SourceValues                      // its rows or lines are the units' values
	SourceSplit                       // its blocks are the units' inputs
	SourceCalled                      // a command or a shell script runs or sources it
	SourceOther                       // it goes with the rest of the job's folder
)

// Source is a file of the submitter whose contents a job carries.
type Source struct {
	Path string // relative to Spec.Dir
	Size int64
	Kind SourceKind
	// Entry is the file, folder, glob or template in job.yaml that sends it. It is empty for a file that the loader has added.
	Entry string
}

// Sources yields the submitter's files that a build of the job carries, in no particular order. The build may be a subset, but must not
// be encrypted. If it is nil, all units count.
func (s *Spec) Sources(build *upload.Build) iter.Seq[Source] {
	return func(yield func(Source) bool) {
		var blockBytes int64
		for name, size := range s.Sizes {
			if s.isLeftOut(name, build) {
				continue
			}
			if s.Split.Has(name) {
				blockBytes += size
			} else if !yield(s.source(name, size)) {
				return
			}
		}
		for _, source := range s.valuesAndWheels() {
			if _, isInput := s.Sizes[source.Path]; !isInput && !yield(source) {
				return
			}
		}
		if blockBytes > 0 {
			yield(Source{s.Split.Name, blockBytes, SourceSplit, s.Split.Name})
		}
	}
}

// valuesAndWheels returns the files that a job carries even if they are not inputs.
func (s *Spec) valuesAndWheels() (sources []Source) {
	for name, size := range s.valueFiles {
		sources = append(sources, Source{name, size, SourceValues, name})
	}
	if s.environment != nil {
		sources = append(sources, s.environment.wheels...)
	}
	return sources
}

// isLeftOut reports whether a file belongs only to units that a build lacks.
func (s *Spec) isLeftOut(name string, build *upload.Build) bool {
	if build == nil || build.Manifest.Units == s.Job.Units {
		return false
	}
	_, isPerUnit := slices.BinarySearch(s.UnitInputs, name)
	_, isBuilt := slices.BinarySearchFunc(build.Inputs, name, func(in manifest.Input, name string) int { return cmp.Compare(in.Path, name) })
	return isPerUnit && !isBuilt
}

func (s *Spec) source(name string, size int64) Source {
	if s.called[name] {
		return Source{Path: name, Size: size, Kind: SourceCalled}
	}
	if _, isImport := slices.BinarySearch(s.Imports, name); isImport {
		return Source{Path: name, Size: size, Kind: SourceImported}
	}
	if s.others[name] {
		return Source{Path: name, Size: size, Kind: SourceOther}
	}
	if s.Implicit[name] {
		return Source{Path: name, Size: size, Kind: SourceCompanion}
	}
	return Source{name, size, SourceListed, cmp.Or(s.entries[name], name)}
}
