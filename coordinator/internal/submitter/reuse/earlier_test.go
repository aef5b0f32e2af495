package reuse

import (
	"slices"
	"strings"
	"testing"

	"idlegrid/jobs"
)

func TestResultsWaitUntilEarlierOutputsAreWrittenAgain(t *testing.T) {
	for _, c := range []struct {
		name    string
		own     string   // the earlier output of unit 1; every unit writes out/a.txt
		saved   []uint64 // in this order
		missing []uint64 // in the next run
		message string
	}{
		{"written first", "out/a.txt", []uint64{1, 0}, []uint64{1, 2}, ""},
		{"written last", "out/a.txt", []uint64{2, 0, 1}, []uint64{1}, ""},
		{"interrupted", "out/a.txt", []uint64{0, 2}, []uint64{0, 1, 2}, ""},
		{"kept as a cache", "cached", []uint64{0, 1, 2}, []uint64{0, 1, 2}, `did not return all of its earlier outputs, such as "cached"`},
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
			got, messages := p.selectUnits(perFile).Missing, strings.Join(p.warnings, "\n")
			if !slices.Equal(got, c.missing) || !strings.Contains(messages, c.message) || c.message == "" && messages != "" {
				t.Errorf("%s, one process %t: units %d run, with the messages %q", c.name, isOneProcess, got, messages)
			}
		}
	}
}

func TestFailureThatHoldsBackResultsIsExplainedOnce(t *testing.T) {
	for _, c := range []struct {
		name          string
		ended, failed []uint64 // ended is in order
		messages      int
	}{
		{"without earlier outputs", []uint64{0, 1, 2}, []uint64{0}, 0},
		{"no success", []uint64{0, 1, 2}, []uint64{0, 1, 2}, 0},
		{"after a success", []uint64{0, 1, 2}, []uint64{1, 2}, 1},
		{"before a success", []uint64{1, 0, 2}, []uint64{1}, 1},
	} {
		p := newProject(t, 3)
		j := p.selectUnits(perFile)
		j.unkeyed = map[uint64][]string{1: {"out/a.txt"}, 2: {"out/a.txt"}}
		for _, n := range c.ended {
			if slices.Contains(c.failed, n) {
				j.RecordFailure(n)
			} else {
				j.Save(n, resultOf(n))
			}
		}
		if len(p.warnings) != c.messages {
			t.Errorf("%s: the messages are %q", c.name, p.warnings)
		}
	}
}

func TestUnitThatReturnsNoFileIsNotSavedBesideEarlierOutputs(t *testing.T) {
	p := newProject(t, 3)
	j := p.selectUnits(perFile)
	j.unkeyed = map[uint64][]string{1: {"out/a.txt"}}
	withoutFiles := resultOf(0)
	withoutFiles.Outcome.Files = nil
	j.Save(0, withoutFiles)
	j.Save(1, resultOf(1))
	j.Save(2, resultOf(2))
	// The next run has no earlier outputs, so unit 1 runs too.
	if got := p.selectUnits(perFile).Missing; !slices.Equal(got, []uint64{0, 1}) {
		t.Errorf("units %d run", got)
	}
}

func TestUnreturnedOutputsAreExplainedOnce(t *testing.T) {
	p := newProject(t, 2)
	j := p.selectUnits(perFile)
	j.unkeyed = map[uint64][]string{0: {"0.aux"}, 1: {"1.aux"}}
	if runMissing(j); len(p.warnings) != 1 {
		t.Errorf("the messages are %q", p.warnings)
	}
}
