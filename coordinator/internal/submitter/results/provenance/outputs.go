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

// Outputs is Deliveries for the files that were collected most recently.
func (s Store) Outputs(dir string) *Deliveries { return s.lookup(outputsEntry, dir) }

// RecordOutputs remembers that some files below dir are results of jobs. contents has their digests by their paths, which have
// slashes. scope is that of Delivery, and marks are those of userfolder.Options.
func (s Store) RecordOutputs(dir string, contents map[string]jobs.Digest, scope string, marks ...string) error {
	if s.Dir == "" || len(contents) == 0 {
		return nil
	}
	target, now := Resolved(dir), time.Now()
	all := s.deliveredTo(outputsEntry, target)
	for name, content := range contents {
		all[name] = Delivery{Effect: folders.Created, Time: now, Marks: marks, Content: content, Scope: scope}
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
