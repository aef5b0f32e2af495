package seeding

import (
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

const (
	// minDeferredBytes is the least amount of the units' own files for which a job starts before they are all placed.
	minDeferredBytes = 64 << 20
	// headStart is how many of those files for each member of the pool are placed before the job starts.
	headStart = 2
)

// splitForEarlyStart divides blobs into those to place before a job starts, and those to place while its first units run. The
// latter are files of single units or packs of them, in the order of their paths, which usually is that of the units. An agent
// that needs one too early gets it from the coordinator.
func splitForEarlyStart(list []jobs.Blob, perUnit map[jobs.Blob]bool, members int) (before, after []jobs.Blob) {
	ahead := headStart * members
	var deferredBytes int64
	for _, b := range list {
		switch {
		case !perUnit[b]:
			before = append(before, b)
		case ahead > 0:
			before, ahead = append(before, b), ahead-1
		default:
			after, deferredBytes = append(after, b), deferredBytes+b.Size
		}
	}
	if deferredBytes < minDeferredBytes {
		return list, nil
	}
	return before, after
}

// perUnitBlobs marks the blobs that only some units need.
func perUnitBlobs(m *manifest.Manifest, inputs []manifest.Input) map[jobs.Blob]bool {
	perUnit := map[jobs.Blob]bool{}
	for _, in := range inputs {
		only, seen := perUnit[in.Blob]
		perUnit[in.Blob] = in.IsPerUnit() && !m.SharesUnitFiles() && (only || !seen)
	}
	for _, b := range m.Blobs() {
		perUnit[b] = false
	}
	return perUnit
}
