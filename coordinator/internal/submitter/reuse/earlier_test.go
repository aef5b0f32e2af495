package reuse

import (
	"slices"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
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
		{"kept as a cache", "cached", []uint64{0, 1, 2}, []uint64{0, 1, 2}, `did not write its earlier output "cached" again`},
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
	p := newProject(t, 3)
	j := p.selectUnits(perFile)
	j.unkeyed = map[uint64][]string{1: {"out/a.txt"}, 2: {"out/a.txt"}}
	for _, step := range []struct {
		unit     uint64
		status   ledger.Status
		messages int // in all
	}{
		{0, ledger.Failed, 0}, // It has no earlier outputs.
		{1, ledger.Open, 0},   // It will run again.
		{1, ledger.Failed, 1},
		{2, ledger.Failed, 1},
	} {
		j.Save(step.unit, &results.Result{Status: step.status, Failure: jobs.Failure{Kind: jobs.FailureExit}})
		if len(p.warnings) != step.messages {
			t.Errorf("after %+v, the messages are %q", step, p.warnings)
		}
	}
}
