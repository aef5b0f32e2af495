package blobs_test

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
)

func TestPutNewCountsOnlyStoredBytes(t *testing.T) {
	path, claim := t.TempDir(), blobs.Claim{Job: jobs.JobID{1}, Kind: blobs.Own}
	dir, err := blobs.OpenDir(path, 100)
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	for range 2 {
		b, err := dir.PutNew(claim, 50, strings.NewReader("content"))
		if err != nil || b != (jobs.Blob{Digest: jobs.DigestOf([]byte("content")), Size: 7}) || dir.Verify(t.Context(), b.Digest) != nil {
			t.Errorf("stored %v, %v", b, err)
		}
	}
	before, _ := os.ReadDir(path)
	for name, c := range map[string]struct {
		maxSize int64
		r       io.Reader
	}{
		"beyond the quota": {94, strings.NewReader("x")},
		"too long":         {3, strings.NewReader("four")},
		"unreadable":       {3, iotest.ErrReader(errors.New("broken"))},
	} {
		if b, err := dir.PutNew(claim, c.maxSize, c.r); err == nil {
			t.Errorf("%s: stored %v", name, b)
		}
	}
	if after, err := os.ReadDir(path); err != nil || len(after) != len(before) || dir.Room() != 93 {
		t.Errorf("%d files instead of %d, and room for %d bytes: %v", len(after), len(before), dir.Room(), err)
	}
}
