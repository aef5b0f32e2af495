package reuse

import (
	"slices"
	"testing"

	"idlegrid/jobs"
)

func TestResultsWaitUntilEarlierOutputsAreWrittenAgain(t *testing.T) {
	for _, c := range []struct {
		name    string
		own     string   // the earlier output of unit 1; every unit writes out/a.txt
		saved   []uint64 // in this order
		missing []uint64 // in the next run
	}{
		{"written first", "out/a.txt", []uint64{1, 0}, []uint64{1, 2}},
		{"written last", "out/a.txt", []uint64{2, 0, 1}, []uint64{1}},
		{"failed or interrupted", "out/a.txt", []uint64{0, 2}, []uint64{0, 1, 2}},
		{"kept as a cache", "cached", []uint64{0, 1, 2}, []uint64{0, 1, 2}},
	} {
		for _, isOneProcess := range []bool{true, false} {
			p := newProject(t, 3)
			j := p.selectUnits(perFile)
			j.unkeyed = map[uint64][]string{1: {c.own}}
			must(t, j.Record(jobs.JobID{1}, p.build))
			for _, n := range c.saved {
				if !isOneProcess {
					var err error
					j, err = p.store.Recorded(jobs.JobID{1}, p.build.Manifest, j.notify)
					must(t, err)
				}
				j.Save(n, resultOf(n))
			}
			// The next run has no earlier outputs, so unit 1 always runs.
			if got := p.selectUnits(perFile).Missing; !slices.Equal(got, c.missing) || len(p.warnings) > 0 {
				t.Errorf("%s, one process %t: units %d run, with warnings %q", c.name, isOneProcess, got, p.warnings)
			}
		}
	}
}
