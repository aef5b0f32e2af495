// Package blobstest has stores and blobs for tests.
package blobstest

import (
	"bytes"
	"fmt"
	"testing"

	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// NewStore returns an empty store that is closed when the test ends. The quota is in bytes; 0 means none.
func NewStore(t testing.TB, quota int64) *blobs.Dir {
	t.Helper()
	return OpenStore(t, t.TempDir(), quota)
}

// OpenStore is NewStore in a given folder, which may have blobs already.
func OpenStore(t testing.TB, path string, quota int64) *blobs.Dir {
	t.Helper()
	s, err := blobs.OpenDir(path, quota)
	testenv.Check(t, err)
	testenv.Cleanup(t, s.Close)
	return s
}

// Job returns the n-th of some distinct job IDs.
func Job(n int) jobs.JobID { return jobs.JobID(jobs.DigestOf(fmt.Append(nil, "job", n))) }

// BlobOf returns the name of data.
func BlobOf(data []byte) jobs.Blob {
	return jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}
}

// Put stores data and fails the test if that fails.
func Put(t testing.TB, s blobs.Store, job jobs.JobID, data []byte) jobs.Blob {
	t.Helper()
	b := BlobOf(data)
	if err := s.Put(blobs.For(job), b, bytes.NewReader(data)); err != nil {
		t.Fatalf("Put of %d bytes: %v", len(data), err)
	}
	return b
}

// NoDigest returns a digest that no data of the tests has.
func NoDigest() jobs.Digest { return jobs.Digest(Job(2)) }
