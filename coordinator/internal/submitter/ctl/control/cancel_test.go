package control

import (
	"slices"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/storetest"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

func TestParseUnitNumbers(t *testing.T) {
	for text, want := range map[string][]uint64{
		"0": {0}, "7-9,3,8": {3, 7, 8, 9}, "3 7": {3, 7}, "010": {10},
		"": nil, ",": nil, "-1": nil, "3-": nil, "3 - 5": nil, "9-7": nil, "a.csv": nil, "0-1000": nil, "1-9223372036854775807": nil,
	} {
		if got, err := parseUnitNumbers([]string{text}); !slices.Equal(got, want) || (err != nil) != (want == nil) {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
}

func FuzzParseUnitNumbers(f *testing.F) {
	f.Add("3,7-9")
	f.Fuzz(func(t *testing.T, text string) {
		if units, err := parseUnitNumbers([]string{text}); err == nil {
			if _, err := record.DecodeStop((&record.Stop{Job: jobs.JobID{1}, Units: units}).Encode()); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestLongListOfStoppedUnitsNamesNoOtherCommand(t *testing.T) {
	var units []uint64
	for unit := range uint64(25) {
		units = append(units, 2*unit)
	}
	if got := (&unitCancellation{}).describe(units); !strings.HasSuffix(got, " 36, 38, and 5 more") {
		t.Errorf("got %q", got)
	}
}

// If one of several jobs cannot be cancelled, the hint also names those after it, which keep running.
func TestCancelSeveralAgain(t *testing.T) {
	c := storetest.New(t)
	list := []*job.Job{job.Of(c.Client, c.AddJob(c.NewManifest(1, 1)), job.Options{}), job.Of(c.Client, c.AddJob(c.NewManifest(2, 1)), job.Options{})}
	err := cancelJob(t.Context(), &console.Console{Stderr: t.Output()}, nil, list, progress.Status{State: progress.StateRunning}, true)
	if again := "try again: gridctl cancel " + list[0].ID().Short() + " " + list[1].ID().Short(); jobs.HintOf(err) != again {
		t.Errorf("%v with hint %q", err, jobs.HintOf(err))
	}
}
