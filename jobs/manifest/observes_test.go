package manifest

import (
	"slices"
	"testing"

	"idlegrid/jobs"
)

func TestObservedUnits(t *testing.T) {
	for units, want := range map[uint64][]uint64{1: {0}, 2: {0, 1}, 3: {0, 1, 2}, 4: {0, 2, 3}, 5: {0, 2, 4}, 100: {0, 66, 99}} {
		var got []uint64
		for unit := range units {
			if (&Manifest{Runtime: RuntimeNative, Units: units}).Observes(unit) {
				got = append(got, unit)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%d units: got %v, want %v", units, got, want)
		}
	}
	if (&Manifest{Units: 1}).Observes(0) {
		t.Error("a WebAssembly unit is observed")
	}
	m := &Manifest{Runtime: RuntimeNative, Units: 1}
	if !m.RerunOf(jobs.JobID{1}, []uint64{0}).Observes(0) || m.CheckOf(jobs.JobID{1}, []uint64{0}, nil).Observes(0) {
		t.Error("a retry must be observed, and a verification must not")
	}
}
