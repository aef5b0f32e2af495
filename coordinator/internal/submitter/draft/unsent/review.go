package unsent

import (
	"maps"
	"slices"
)

// maxWritten bounds Review.Written, apart from the files that settle a mention.
const maxWritten = 1000

// Review compares what a job's units did with the job's folder. It only describes: a file is never sent because a PC named it. It
// can be stored as JSON between two downloads, and is not safe for concurrent use.
type Review struct {
	Dir string // absolute
	// Start and AbsolutePath are the job's Manifest.StartFolder and Manifest.AbsolutePath.
	Start, AbsolutePath string
	// SharedPatterns is the result of PatternsOf for the files of every unit. SentOutput is one of those files that is known to be an
	// output of this job. Only a job with a combine step has them.
	SharedPatterns map[string]bool
	SentOutput     string
	// CombineScript is the script that only the combine step runs, or "".
	CombineScript string
	// SentFolders has the folders that units get, with or without files.
	SentFolders map[string]bool
	// SharesUnitFiles is that of the job's manifest.
	SharesUnitFiles bool
	// Accepted has the names of the risks that the user has accepted for the job.
	Accepted []string
	// Marks and Folders are those of userfolder.Options.
	Marks, Folders []string
	// Offered has the files that the job would get with its whole folder. Scope is that of provenance.Delivery.
	Offered []string
	Scope   string
	// Command is a checksum of the job's command line without the units' values; see provenance.WriterOf.
	Command string
	// Mentioned has the results of Find that may be outputs, until a result shows that they are.
	Mentioned []Missing

	// Written has files that the units have returned.
	Written map[string]bool
}

// Add records the files of a result.
func (r *Review) Add(files []string) {
	if r.Written == nil {
		r.Written = map[string]bool{}
	}
	for _, name := range files {
		before := len(r.Mentioned)
		r.Mentioned = slices.DeleteFunc(r.Mentioned, func(m Missing) bool { return matches(m.MayBeOutput, name) })
		if len(r.Written) < maxWritten || len(r.Mentioned) < before {
			r.Written[name] = true
		}
	}
}

// Continue takes over the results that an earlier review of the same job has seen.
func (r *Review) Continue(earlier *Review) {
	r.Add(slices.Collect(maps.Keys(earlier.Written)))
	r.Accept(earlier.Accepted)
}

// Accept adds names to Accepted.
func (r *Review) Accept(names []string) {
	r.Accepted = slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.Accepted, names))))
}
