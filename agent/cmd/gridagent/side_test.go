package main

import (
	"testing"

	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
)

func TestStoredInputs(t *testing.T) {
	job, other := jobs.JobID{1}, jobs.JobID{2}
	entry := func(size int64, claims ...blobs.Claim) blobs.Entry {
		e := blobs.Entry{Blob: jobs.Blob{Size: size}}
		for _, c := range claims {
			e.Claims = append(e.Claims, blobs.Held{Claim: c})
		}
		return e
	}
	stored := []blobs.Entry{
		entry(1, blobs.Claim{Job: other, Kind: blobs.Input}, blobs.Claim{Job: job, Kind: blobs.Input}),
		entry(20, blobs.Claim{Job: job, Kind: blobs.Cached}),
		entry(300, blobs.Claim{Job: job, Kind: blobs.Pack}),
		entry(4000, blobs.Claim{Job: other, Kind: blobs.Input}),
	}
	if got := storedInputs(stored, job); got != 21 {
		t.Errorf("got %d bytes, want 21", got)
	}
}
