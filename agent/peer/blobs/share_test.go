package blobs_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/jobs"
)

// TestP11CheckpointShares: no author and no submitter fills a store with checkpoints, by few large ones, by many small
// ones, by many at once or by claims of bytes that are here. This peer's own, and other blobs, are not in the way.
func TestP11CheckpointShares(t *testing.T) {
	const mib = 1 << 20
	self, payer := jobs.AgentID{1}, jobs.KeyID{9}
	open := func() *blobs.Dir {
		s := blobstest.OpenStore(t, newFolder(t), 16*mib)
		s.Shares = blobs.Shares{Self: self, Submitter: func(j jobs.JobID) (jobs.KeyID, bool) {
			if j == blobstest.Job(3) {
				return jobs.KeyID{8}, true
			}
			return payer, true
		}}
		return s
	}
	put := func(s *blobs.Dir, author byte, job int, unit uint64, bytesEach int) error {
		data := bytes.Repeat(fmt.Appendf(nil, "%16d", unit), bytesEach/16)
		c := blobs.Claim{Job: blobstest.Job(job), Kind: blobs.Checkpoint, Author: jobs.AgentID{author}, Unit: unit}
		return s.Put(c, blobstest.BlobOf(data), bytes.NewReader(data))
	}
	fill := func(s *blobs.Dir, author byte, job, bytesEach int, want int) {
		t.Helper()
		for n := range uint64(1000) {
			err := put(s, author, job, uint64(author)<<32+n, bytesEach)
			if err == nil {
				continue
			}
			if jobs.KindOf(err) != jobs.Exhausted || int(n) != want {
				t.Errorf("agent %d is refused after %d, expected after %d: %v", author, n, want, err)
			}
			return
		}
		t.Errorf("agent %d is never refused", author)
	}

	s := open()
	fill(s, 2, 1, mib, 4)
	fill(s, 3, 2, mib, 4)
	fill(s, 4, 1, mib, 0) // half of it is the submitter's, by whom and for which job ever
	if err := put(s, 4, 1, 5, mib); err == nil || !strings.Contains(err.Error(), payer.Short()) {
		t.Errorf("the refusal does not say whose share is used up: %v", err)
	}
	fill(s, 4, 3, mib, 4)
	if err := put(s, 1, 1, 6, mib); err != nil {
		t.Errorf("this peer's own is refused: %v", err)
	}
	blobstest.Put(t, s, blobstest.Job(1), make([]byte, mib))
	if err := s.Drop(func(_ jobs.Digest, c blobs.Claim) bool { return c.Author == jobs.AgentID{2} }); err != nil {
		t.Fatal(err)
	}
	fill(s, 2, 1, mib, 4) // what went makes room

	fill(open(), 2, 1, 16, 64) // small ones are counted as 64 KiB

	s = open()
	b := blobstest.BlobOf(bytes.Repeat([]byte("x"), mib))
	claim := blobs.Claim{Job: blobstest.Job(1), Kind: blobs.Checkpoint, Author: jobs.AgentID{2}}
	if err := s.Put(claim, b, bytes.NewReader(bytes.Repeat([]byte("x"), mib))); err != nil {
		t.Fatal(err)
	}
	for claim.Unit = 1; claim.Unit < 4; claim.Unit++ {
		if err := s.Keep(claim, b); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Keep(claim, b); jobs.KindOf(err) != jobs.Exhausted {
		t.Errorf("the fifth claim of a blob: %v", err)
	}

	s = open()
	var work sync.WaitGroup
	for n := range 32 {
		work.Go(func() { _ = put(s, 2, 1, uint64(n), mib) }) // most are refused: what came is looked at
	}
	work.Wait()
	if got := s.Usage().Bytes; got > 4*mib {
		t.Errorf("many at once have %d bytes", got)
	}
	if err := s.Drop(func(jobs.Digest, blobs.Claim) bool { return true }); err != nil {
		t.Fatal(err)
	}
	fill(s, 2, 1, mib, 4) // nothing counts as on its way any more
}

// TestP11SharesCountBytesOnce: what an agent brings for many jobs takes its share once, and may be replaced when the share
// is used up.
func TestP11SharesCountBytesOnce(t *testing.T) {
	const mib = 1 << 20
	s := blobstest.OpenStore(t, newFolder(t), 16*mib)
	bring := func(name byte, job int) (jobs.Blob, error) {
		data := bytes.Repeat([]byte{name}, 2*mib)
		b, c := blobstest.BlobOf(data), blobs.Claim{Job: blobstest.Job(job), Author: jobs.AgentID{2}}
		return b, s.Put(c, b, bytes.NewReader(data))
	}
	for job := range 16 {
		if _, err := bring('a', job); err != nil {
			t.Fatalf("for the job after %d others: %v", job, err)
		}
	}
	var last jobs.Blob
	var err error
	for name := byte('b'); err == nil; name++ {
		var b jobs.Blob
		if b, err = bring(name, 1); err == nil {
			last = b
		}
	}
	if got := s.Usage().Bytes; jobs.KindOf(err) != jobs.Exhausted || got != 10*mib {
		t.Errorf("of others it brought %d bytes: %v", got, err)
	}
	name := pathOf(t, s, last.Digest)
	if err := errors.Join(os.Remove(name), os.Symlink(filepath.Base(name), name)); err != nil { // to itself
		t.Fatal(err)
	}
	if s.Verify(t.Context(), last.Digest) == nil {
		t.Error("it was read")
	}
	if _, err := bring('e', 1); err != nil || s.Verify(t.Context(), last.Digest) != nil {
		t.Errorf("what could not be read was not replaced: %v", err)
	}
}

// TestSharesAreCheckedQuickly: a holder of very many packs does not go through them for each that comes.
func TestSharesAreCheckedQuickly(t *testing.T) {
	s := blobstest.OpenStore(t, newFolder(t), 1<<40)
	s.Crowd(100_000, jobs.AgentID{2})
	b := blobstest.Put(t, s, job, []byte("program"))
	began := time.Now()
	for n := range 100 {
		if err := s.Keep(blobs.Claim{Job: blobstest.Job(n + 2), Author: jobs.AgentID{3}}, b); err != nil {
			t.Fatal(err)
		}
	}
	if took := time.Since(began); took > 2*time.Second {
		t.Errorf("100 claims took %s", took)
	}
}
