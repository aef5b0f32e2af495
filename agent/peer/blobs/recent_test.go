package blobs_test

import (
	"errors"
	"os"
	"testing"
	"time"

	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/jobs"
)

func TestVerifyUnlessRecent(t *testing.T) {
	overwrite := func(path string) error { return os.WriteFile(path, []byte("other"), 0o600) }
	silently := func(damage func(string) error) func(string) error {
		return func(path string) error {
			return errors.Join(damage(path), os.Chtimes(path, time.Time{}, blobs.FileTime()))
		}
	}
	for name, test := range map[string]struct {
		damage    func(path string) error
		maxAge    time.Duration
		wantFound bool
	}{
		"overwritten":        {overwrite, time.Hour, true},
		"deleted":            {os.Remove, time.Hour, true},
		"truncated silently": {silently(func(path string) error { return os.Truncate(path, 1) }), time.Hour, true},
		"silent and recent":  {silently(overwrite), time.Hour, false},
		"silent and old":     {silently(overwrite), -time.Hour, true},
	} {
		s := blobstest.OpenStore(t, newFolder(t), 0)
		b := blobstest.Put(t, s, blobstest.Job(1), []byte("input"))
		if err := test.damage(pathOf(t, s, b.Digest)); err != nil {
			t.Fatal(err)
		}
		err := blobs.VerifyUnlessRecent(t.Context(), s, b.Digest, test.maxAge)
		if (jobs.KindOf(err) == jobs.Corrupt) != test.wantFound || s.Has(b.Digest) == test.wantFound {
			t.Errorf("%s: error %v, the blob is kept: %v", name, err, s.Has(b.Digest))
		}
	}
}

// Opening a store resets the time of an overwritten blob, so later starts must learn in another way that it is unverified.
func TestOverwrittenBlobStaysUnverifiedAcrossRestarts(t *testing.T) {
	folder, hourAgo := newFolder(t), time.Now().Add(-time.Hour)
	s := blobstest.OpenStore(t, folder, 0)
	intact, overwritten := blobstest.Put(t, s, blobstest.Job(1), []byte("intact")), blobstest.Put(t, s, blobstest.Job(1), []byte("input"))
	if err := os.WriteFile(pathOf(t, s, overwritten.Digest), []byte("other"), 0o600); err != nil {
		t.Fatal(err)
	}
	for restart := range 2 {
		if s = blobstest.OpenStore(t, folder, 0); s.IntactSince(overwritten.Digest, hourAgo) || !s.IntactSince(intact.Digest, hourAgo) {
			t.Errorf("restart %d: the overwritten blob is trusted, or the intact one is not", restart+1)
		}
	}
}
