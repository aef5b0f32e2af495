package parallel

import (
	"idlegrid/coordinator/internal/submitter/pythonenv"
	"idlegrid/coordinator/internal/submitter/sent"
	"idlegrid/jobs/calls"
)

// Job is a translated command line.
type Job struct {
	YAML     []byte
	Notes    []string // routine information for the user
	Warnings []string // about possible differences from a direct run
	// Programs has the names of the programs that may need the user's software. It is empty if the flags list packages.
	Programs []string
	// ProjectFile is the file of the current folder from which the job takes its packages without a flag, or "".
	ProjectFile string

	line    string // the command, with GNU parallel's replacement strings; empty if each value is a command
	tag     string // the same for --tag
	values  *values
	windows *windowsLine
	// madeRelative is set if an absolute path in the command or its values was replaced.
	madeRelative bool

	origins    map[string]origin // by file or folder that the command names
	arguments  map[string]bool   // the files and folders that the command or its values name, without those of --input
	matchedBy  map[string]string // the pattern of each file or folder that comes from a wildcard on Windows
	excluded   []string          // the patterns of options such as --exclude
	valueFiles []sent.File
	pipedFile  string // see Options.PipedFile

	calls  calls.List                 // empty if the job lists its packages
	wheels map[string]pythonenv.Wheel // by path; see UsePackages
}

// Arguments returns the files and folders that the command or its values name.
func (j *Job) Arguments() map[string]bool { return j.arguments }
