package parallel

import "idlegrid/coordinator/internal/submitter/draft"

// Job is a translated command line.
type Job struct {
	draft.Line
	Notes    []string // routine information for the user
	Warnings []string // about possible differences from a direct run

	line    string // the command, with GNU parallel's replacement strings; empty if each value is a command
	tag     string // the same for --tag
	values  *values
	windows *windowsLine
	// madeRelative is set if an absolute path in the command or its values was replaced.
	madeRelative bool

	matchedBy map[string]string // the pattern of each file or folder that comes from a wildcard on Windows
	isInRow   map[string]bool   // see recordRows
	isUntyped map[word]bool     // the words that only an exported function has
}
