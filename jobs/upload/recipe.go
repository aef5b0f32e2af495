// Package upload reads a job's files, and turns them into the manifest and the blobs that a submitter uploads. Small files share a
// blob, and a large file has several; see manifest.Index.
//
// Package jobfile fills in a Recipe from a job.yaml. A file that changes after that is an error of Recipe.Build or File.Open.
package upload

import (
	"io/fs"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/jobdir"
	"idlegrid/jobs/manifest"
)

// Recipe describes a job whose files have been chosen, but not yet read.
type Recipe struct {
	// Job lacks its blobs, submitter and times, which Build sets.
	Job manifest.Manifest
	// Keep is how long the job lives from the moment it is built.
	Keep time.Duration
	// KeepIsDefault means that the submitter has stated no lifetime, so Keep may be lowered to a grid's maximum.
	KeepIsDefault bool
	// Table has the values and files that differ between units; nil if units differ only by number.
	Table *manifest.Table

	// Dir is the job's folder. The paths below are relative to it, with slashes.
	Dir            string
	Allowed        []jobdir.Allowed
	Program        string   // "" for a native job
	CombineProgram string   // "": nothing to combine, or a native command
	Stdin          string   // "": none
	Inputs         []string // seen by every unit; sorted
	UnitInputs     []string // seen only by some units; sorted
	Split          *Split   // nil unless the units are blocks of a file
	PackageFiles   []PackageFile

	// These maps describe the files, by their paths.
	Sizes       map[string]int64
	Checked     map[string]jobs.Digest // of the programs, as they were when they passed their check
	Executable  map[string]bool
	Implicit    map[string]bool   // see manifest.Input.Imported
	CompanionOf map[string]string // see manifest.Input.CompanionOf

	// Progress observes how Build, and a later Build.Pack, read the files.
	Progress Progress
}

// PackageFile is a package, and its path in the input list.
type PackageFile struct {
	Path string
	File File
}

// Split is a file whose blocks are the inputs of units.
type Split struct {
	Name   string
	Info   fs.FileInfo        // when it was cut
	Header []byte             // starts every block
	Blocks map[string]Section // by the name of the input
}

// Section is a range of a file.
type Section struct{ Offset, Size int64 }

// Has reports whether an input is a block. The Split may be nil.
func (s *Split) Has(name string) bool { return s != nil && s.Blocks[name] != Section{} }
