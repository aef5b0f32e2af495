package restart

import (
	"slices"
	"time"

	"idlegrid/jobs/lists"
)

const (
	// minQuiet and maxQuiet bound how long the files must stay unchanged to count as complete.
	minQuiet = 5 * time.Second
	maxQuiet = time.Minute
	// gapMemory is for how many times its length a gap is remembered. A slow start must not rule out frequent saves forever.
	gapMemory = 10
	// minRepeats is how many recent gaps must resemble a short one, to show that it is not a stall.
	minRepeats = 3
)

// moment is the running time and the CPU time of a command since it started.
type moment struct{ wall, cpu time.Duration }

// gap is a past period in which the restart files did not change.
type gap struct {
	length, forgetAt time.Duration
	wasBusy          bool // the program used at least half a core
}

// rhythm distinguishes a pause within a save from the longer gap between two saves.
type rhythm struct {
	now, changed moment
	gaps         []gap
}

// quiet returns for how long the files have not changed.
func (r *rhythm) quiet() time.Duration { return r.now.wall - r.changed.wall }

// recordChange ends the current gap. The change happened between r.now and next.
func (r *rhythm) recordChange(next moment) {
	r.gaps = slices.DeleteFunc(r.gaps, func(g gap) bool { return g.forgetAt <= next.wall })
	length := min(r.quiet(), 2*maxQuiet)
	wasBusy := length >= time.Second && r.now.cpu-r.changed.cpu >= r.quiet()/2 // CPU clocks are too coarse for shorter gaps.
	r.gaps = append(r.gaps, gap{length: length, forgetAt: next.wall + gapMemory*length, wasBusy: wasBusy})
	r.now, r.changed = next, next
}

// isBetweenSaves reports whether the current gap is comparable to the recent ones. A program that computed in those must have
// computed in this one too. Otherwise it may be waiting for the disk or the processor in the middle of a save.
func (r *rhythm) isBetweenSaves() bool {
	return !slices.ContainsFunc(r.gaps, func(g gap) bool {
		return r.quiet() < g.length/2 || g.wasBusy && r.now.cpu-r.changed.cpu < g.length/4
	})
}

// isRegular reports whether several recent gaps lasted at least half as long as the current one, and at least minLength.
func (r *rhythm) isRegular(minLength time.Duration) bool {
	repeats := lists.Count(r.gaps, func(g gap) bool { return g.length >= max(minLength, r.quiet()/2) })
	return repeats >= minRepeats
}
