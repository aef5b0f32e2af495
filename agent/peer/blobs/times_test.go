package blobs_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/jobs"
)

func TestFilesHaveOneTime(t *testing.T) {
	folder := newFolder(t)
	s := blobstest.OpenStore(t, folder, 0)
	b := blobstest.Put(t, s, blobstest.Job(1), []byte("input"))
	name := pathOf(t, s, b.Digest)
	expect := func(when string, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		if info, err := os.Stat(name); err != nil || !info.ModTime().Equal(time.Date(2022, 1, 1, 0, 0, 0, 0, time.UTC)) {
			t.Errorf("%s: %v, %v", when, info, err)
		}
	}
	expect("after Put", nil)
	expect("after Scrub", s.Scrub(t.Context(), b.Digest))
	err := os.Chtimes(name, time.Time{}, time.Now()) // as an earlier release left it
	if blobstest.OpenStore(t, folder, 0).VerifiedAfter(b.Digest, time.Now().Add(-time.Hour)) {
		t.Error("a file that was written to counts as verified")
	}
	expect("after an upgrade", err)
}

func TestTimeOfVerificationSurvivesARestart(t *testing.T) {
	folder, lastWeek, yesterday := newFolder(t), time.Now().Add(-7*24*time.Hour), time.Now().Add(-24*time.Hour)
	s := blobstest.OpenStore(t, folder, 0)
	input := blobstest.Put(t, s, blobstest.Job(1), []byte("input"))
	part := blobstest.Put(t, s, blobstest.Job(1), []byte("also a part of a checkpoint"))
	checkpoint := blobs.Claim{Job: blobstest.Job(2), Kind: blobs.Checkpoint, Author: jobs.AgentID{1}}
	if err := s.Keep(checkpoint, part); err != nil {
		t.Fatal(err)
	}
	refs, _ := filepath.Glob(filepath.Join(folder, "refs", "*"))
	for _, name := range refs {
		if err := os.Chtimes(name, lastWeek, lastWeek); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Keep(blobs.For(blobstest.Job(3)), input); err != nil {
		t.Fatal(err)
	}
	if s = blobstest.OpenStore(t, folder, 0); s.VerifiedAfter(input.Digest, yesterday) {
		t.Error("a new claim counts as a verification")
	}
	for _, b := range []jobs.Blob{input, part} {
		if err := s.Scrub(t.Context(), b.Digest); err != nil {
			t.Fatal(err)
		}
	}
	if s = blobstest.OpenStore(t, folder, 0); !s.VerifiedAfter(input.Digest, yesterday) {
		t.Error("the verification is forgotten")
	}
	entry, _ := s.Entry(part.Digest)
	for _, held := range entry.Claims {
		if renewed := held.Since.After(yesterday); held.Claim == checkpoint && renewed {
			t.Error("the verification renewed the checkpoint")
		}
	}
}
