package results

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"idlegrid/jobs/folders"
)

const (
	outputsEntry = "outputs"
	// MaxRecordedOutputs bounds the files that are remembered for one target. A folder with more files is not offered for sending.
	MaxRecordedOutputs = 1000
)

// Outputs is Deliveries for the files that were collected most recently.
func (w Written) Outputs(dir string) *Deliveries { return w.lookup(outputsEntry, dir) }

// RecordOutputs remembers that some files below dir are results of jobs. Their paths have slashes. marks are those of CollectOptions.
func (w Written) RecordOutputs(dir string, paths []string, marks ...string) error {
	if w.Dir == "" || len(paths) == 0 {
		return nil
	}
	target, now := Resolved(dir), time.Now()
	all := w.deliveredTo(outputsEntry, target)
	for _, name := range paths {
		all[name] = Delivery{Effect: folders.Created, Time: now, Marks: marks}
	}
	newestFirst := slices.SortedFunc(maps.Keys(all), func(a, b string) int { return all[b].Time.Compare(all[a].Time) })
	for _, name := range newestFirst[min(len(all), MaxRecordedOutputs):] {
		delete(all, name)
	}
	if err := w.writeDeliveries(outputsEntry, target, all); err != nil {
		return fmt.Errorf("record the results that gridctl wrote in %s: %w", dir, err)
	}
	return nil
}
