package provenance

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/jobs"
)

const (
	outputsEntry = "outputs"
	// MaxRecordedOutputs bounds the files that are remembered for one target. A folder with more files is not offered for sending.
	MaxRecordedOutputs = 1000
)

// Output describes a delivered file.
type Output struct {
	Content jobs.Digest `json:",omitzero"`
	Writer  string      `json:",omitzero"` // see WriterOf; optional
}

// WriterOf identifies a unit across the runs of a command line. Its number counts only if it has no values.
func WriterOf(command string, unit uint64, values []string) string {
	if len(values) > 0 {
		unit = 0
	}
	return jobs.DigestOf(fmt.Appendf(nil, "%q %d %q", command, unit, values)).String()
}

// OutputsByWriter returns the digests of the files that were collected into dir itself, by their Writer and path.
func (s Store) OutputsByWriter(dir string) map[string]map[string]jobs.Digest {
	found := map[string]map[string]jobs.Digest{}
	for name, d := range s.deliveredTo(outputsEntry, Resolved(dir)) {
		if found[d.Writer] == nil {
			found[d.Writer] = map[string]jobs.Digest{}
		}
		found[d.Writer][name] = d.Content
	}
	return found
}

// Outputs is Deliveries for the files that were collected most recently.
func (s Store) Outputs(dir string) *Deliveries { return s.lookup(outputsEntry, dir) }

// RecordOutputs remembers that some files below dir are results of jobs. The paths in outputs have
// slashes. scope is that of Delivery, and marks are those of userfolder.Options.
func (s Store) RecordOutputs(dir string, outputs map[string]Output, scope string, marks ...string) error {
	if s.Dir == "" || len(outputs) == 0 {
		return nil
	}
	target, now := Resolved(dir), time.Now()
	all := s.deliveredTo(outputsEntry, target)
	for name, output := range outputs {
		all[name] = Delivery{Effect: folders.Created, Time: now, Marks: marks, Output: output, Scope: scope}
	}
	newestFirst := slices.SortedFunc(maps.Keys(all), func(a, b string) int { return all[b].Time.Compare(all[a].Time) })
	for _, name := range newestFirst[min(len(all), MaxRecordedOutputs):] {
		delete(all, name)
	}
	if err := s.writeDeliveries(outputsEntry, target, all); err != nil {
		return fmt.Errorf("record the results that gridctl wrote in %s: %w", dir, err)
	}
	return nil
}
