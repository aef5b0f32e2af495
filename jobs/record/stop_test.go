package record_test

import (
	"reflect"
	"slices"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

func TestDecodeStop(t *testing.T) {
	var many []uint64
	for unit := range uint64(record.MaxStopUnits + 1) {
		many = append(many, unit)
	}
	for name, c := range map[string]struct {
		units []uint64
		valid bool
	}{
		"one": {[]uint64{0}, true}, "the most": {many[1:], true},
		"none": {}, "too many": {units: many}, "repeated": {units: []uint64{3, 3}}, "descending": {units: []uint64{9, 3}},
	} {
		want := &record.Stop{Job: jobs.JobID{1}, Units: c.units}
		if got, err := record.DecodeStop(want.Encode()); (err == nil) != c.valid || c.valid && !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}

func FuzzDecodeStop(f *testing.F) {
	f.Add((&record.Stop{Job: jobs.JobID{1}, Units: []uint64{1, 500}}).Encode())
	f.Fuzz(func(t *testing.T, payload []byte) {
		if stop, err := record.DecodeStop(payload); err == nil && (len(stop.Units) == 0 || !slices.IsSorted(stop.Units)) {
			t.Errorf("accepted %v", stop)
		}
	})
}
