package jobfile

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"idlegrid/jobs/manifest"
	"idlegrid/jobs/upload"
)

// Origin is the user's share in the decision to send an entry. A higher one overrules a lower.
type Origin uint8

// The origins.
const (
	Added   Origin = iota // by gridctl alone, as an imported module is
	Matched               // by a folder, glob or list of values that the user has written, or with the job's own folder
	Named                 // the user has written this very path
)

// Cause is the reason why a job sends a file or folder.
type Cause struct {
	Reason string // a phrase such as "matches data/*.csv"
	Origin Origin
}

// The causes that do not depend on an entry of job.yaml.
var (
	asNamed     = Cause{"named in the job", Named}
	asImport    = Cause{"imported by a script", Added}
	asCalled    = Cause{"run or sourced by the job", Added}
	asCompanion = Cause{"a companion of another file", Added}
	asOther     = Cause{"in the job's folder", Matched}
	asValues    = Cause{"its rows are the units' values", Named}
	asBlocks    = Cause{"split into the units' blocks", Named}
)

// Source is a file of the submitter whose contents a job carries.
type Source struct {
	Path string // relative to Spec.Dir
	Size int64
	Cause
	// Entry is the file, folder, glob or template in job.yaml that sends it. It is empty for a file that the loader has added.
	Entry string
}

// IsValues reports whether the units get the file's rows or lines, but not the file.
func (s Source) IsValues() bool { return s.Cause == asValues }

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
			yield(Source{s.Split.Name, blockBytes, asBlocks, s.Split.Name})
		}
	}
}

// valuesAndWheels returns the files that a job carries even if they are not inputs.
func (s *Spec) valuesAndWheels() (sources []Source) {
	for name, size := range s.valueFiles {
		sources = append(sources, Source{name, size, asValues, name})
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
	switch entry := cmp.Or(s.entries[name], name); {
	case s.Implicit[name]:
		return Source{name, size, s.causes[name], ""}
	case entry == name:
		return Source{name, size, asNamed, entry}
	case entry == "." || strings.HasPrefix(name, entry+"/"):
		return Source{name, size, Cause{"in the folder " + entry, Matched}, entry}
	default:
		return Source{name, size, Cause{"matches " + entry, Matched}, entry}
	}
}
