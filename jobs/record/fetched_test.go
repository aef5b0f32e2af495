package record_test

import (
	"reflect"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

func FuzzFetched(f *testing.F) {
	for packs, valid := range map[int]bool{0: false, 1: true, record.MaxFetchedPacks: true, record.MaxFetchedPacks + 1: false} {
		payload := (&record.Fetched{Job: jobs.JobID{1}, Packs: make([]jobs.Digest, packs)}).Encode()
		if _, err := record.DecodeFetched(payload); valid != (err == nil) {
			f.Errorf("%d packs: %v", packs, err)
		}
		f.Add(payload)
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		first, err := record.DecodeFetched(payload)
		if err != nil {
			return
		}
		if again, err := record.DecodeFetched(first.Encode()); err != nil || !reflect.DeepEqual(first, again) {
			t.Errorf("%v became %v: %v", first, again, err)
		}
	})
}
