package blobs_test

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"

	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/jobs"
)

func TestStoreRoundTrip(t *testing.T) {
	s := blobstest.NewStore(t, 0)
	for _, size := range []int{0, 1, 100, 1<<17 - 1, 1 << 17, 1<<17 + 1, 1 << 20} {
		data := bytes.Repeat([]byte{byte(size), 'x', 0}, size/3+1)[:size]
		b := blobstest.Put(t, s, blobstest.Job(1), data)
		expectBlob(t, s, b, data)
		if !s.Holds(blobstest.Job(1), b.Digest) || s.Holds(blobstest.Job(2), b.Digest) {
			t.Errorf("%d bytes: kept for the wrong job", size)
		}
		if err := s.Verify(t.Context(), b.Digest); err != nil {
			t.Errorf("%d bytes: Verify: %v", size, err)
		}
	}
}

func TestStoreWrongBytes(t *testing.T) {
	good := []byte("some bytes of a blob")
	for _, test := range []struct {
		name string
		blob jobs.Blob
		data string
	}{
		{"other bytes", blobstest.BlobOf(good), "some bytes of a blub"},
		{"too few", blobstest.BlobOf(good), "some bytes"},
		{"none", blobstest.BlobOf(good), ""},
		{"one more", blobstest.BlobOf(good), "some bytes of a blob!"},
		{"many more", blobstest.BlobOf(good), strings.Repeat("some bytes of a blob", 10_000)},
		{"more than an empty blob", blobstest.BlobOf(nil), "x"},
		{"size too small", jobs.Blob{Digest: blobstest.BlobOf(good).Digest, Size: 19}, string(good)},
		{"size too large", jobs.Blob{Digest: blobstest.BlobOf(good).Digest, Size: 21}, string(good)},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := blobstest.NewStore(t, int64(len(good))+1)
			err := s.Put(blobs.For(blobstest.Job(1)), test.blob, strings.NewReader(test.data))
			expectKind(t, err, jobs.Corrupt)
			expectNothing(t, s, test.blob.Digest)
			blobstest.Put(t, s, blobstest.Job(1), bytes.Repeat([]byte("q"), len(good)+1)) // the quota is free again
		})
	}
	s := blobstest.NewStore(t, 0)
	b := blobstest.Put(t, s, blobstest.Job(1), good)
	b.Size++
	expectKind(t, s.Put(blobs.For(blobstest.Job(2)), b, bytes.NewReader(good)), jobs.Corrupt)
	expectKind(t, s.Keep(blobs.For(blobstest.Job(2)), b), jobs.Corrupt)
}

func TestStoreNames(t *testing.T) {
	s := blobstest.NewStore(t, 0)
	b := blobstest.BlobOf([]byte("x"))
	for _, test := range []struct {
		job  jobs.JobID
		blob jobs.Blob
	}{
		{jobs.JobID{}, b},
		{blobstest.Job(1), jobs.Blob{}},
		{blobstest.Job(1), jobs.Blob{Digest: b.Digest, Size: -1}},
		{blobstest.Job(1), jobs.Blob{Digest: b.Digest, Size: 1<<63 - 1}},
	} {
		expectKind(t, s.Put(blobs.For(test.job), test.blob, strings.NewReader("x")), jobs.Invalid)
		expectKind(t, s.Keep(blobs.For(test.job), test.blob), jobs.Invalid)
	}
	expectNothing(t, s, b.Digest)
}

func TestStoreSourceError(t *testing.T) {
	s := blobstest.NewStore(t, 8)
	b := blobstest.BlobOf([]byte("12345678"))
	broken := jobs.Errorf(jobs.Unavailable, "the line broke")
	err := s.Put(blobs.For(blobstest.Job(1)), b, io.MultiReader(strings.NewReader("1234"), iotest.ErrReader(broken)))
	if !errors.Is(err, broken) || jobs.KindOf(err) != jobs.Unavailable {
		t.Errorf("Put returned %v, expected the source's error", err)
	}
	expectNothing(t, s, b.Digest)
	blobstest.Put(t, s, blobstest.Job(1), []byte("12345678"))
}

func TestStoreReadsNoMore(t *testing.T) {
	s := blobstest.NewStore(t, 0)
	data := []byte("read once")
	b := blobstest.Put(t, s, blobstest.Job(1), data)
	if err := s.Put(blobs.For(blobstest.Job(1)), b, iotest.ErrReader(errors.New("read"))); err != nil {
		t.Errorf("Put of a blob that is kept for the job: %v", err)
	}
	endless := &counter{}
	expectKind(t, s.Put(blobs.For(blobstest.Job(1)), jobs.Blob{Digest: blobstest.NoDigest(), Size: 10}, endless), jobs.Corrupt)
	if endless.n > 11 {
		t.Errorf("read %d bytes for a blob of 10", endless.n)
	}
}

type counter struct{ n int }

func (c *counter) Read(p []byte) (int, error) {
	c.n += len(p)
	return len(p), nil
}

func TestStoreJobs(t *testing.T) {
	s := blobstest.NewStore(t, 0)
	b := blobstest.BlobOf([]byte("shared"))
	expectKind(t, s.Keep(blobs.For(blobstest.Job(1)), b), jobs.NotFound)
	blobstest.Put(t, s, blobstest.Job(1), []byte("shared"))
	for range 2 {
		if err := s.Keep(blobs.For(blobstest.Job(2)), b); err != nil {
			t.Fatalf("Keep: %v", err)
		}
	}
	if !s.Holds(blobstest.Job(1), b.Digest) || !s.Holds(blobstest.Job(2), b.Digest) || s.Holds(blobstest.Job(3), b.Digest) {
		t.Error("kept for the wrong jobs")
	}
	expectList(t, s, blobs.Kept{Blob: b, Claims: sorted(blobstest.Job(1), blobstest.Job(2))})
}

func TestStoreOtherJob(t *testing.T) {
	s := blobstest.NewStore(t, 0)
	data := []byte("a secret of job 1")
	b := blobstest.Put(t, s, blobstest.Job(1), data)
	expectKind(t, s.Put(blobs.For(blobstest.Job(2)), b, strings.NewReader("")), jobs.Corrupt)
	if s.Holds(blobstest.Job(2), b.Digest) {
		t.Error("a job got a blob by its name alone")
	}
	blobstest.Put(t, s, blobstest.Job(2), data)
	if !s.Holds(blobstest.Job(2), b.Digest) {
		t.Error("Put did not keep the blob for the second job")
	}
	expectBlob(t, s, b, data)
}

func TestStoreClaims(t *testing.T) {
	s := blobstest.NewStore(t, 0)
	data := []byte("many need it")
	b := blobstest.BlobOf(data)
	part := blobs.Claim{Job: blobstest.Job(1), Kind: blobs.Checkpoint, Author: jobs.AgentID{1}, Unit: 7}
	sibling := part
	sibling.Unit = 8
	stranger := part
	stranger.Author = jobs.AgentID{2}
	claims := []blobs.Claim{part, sibling, stranger}
	for i, kind := range []blobs.Kind{blobs.Input, blobs.Pack, blobs.Own, blobs.Cached} {
		claims = append(claims, blobs.Claim{Job: blobstest.Job(2 + i), Kind: kind})
	}
	for i, c := range claims {
		if err := s.Put(c, b, bytes.NewReader(data)); err != nil {
			t.Fatalf("claim %d: %v", i, err)
		}
	}
	// These say nothing that the job has not said.
	for _, c := range []blobs.Claim{{Job: blobstest.Job(1), Kind: blobs.Cached}, {Job: blobstest.Job(4), Kind: blobs.Pack}} {
		if err := s.Put(c, b, iotest.ErrReader(errors.New("read"))); err != nil {
			t.Errorf("%v: %v", c, err)
		}
	}
	list := slices.Clone(claims)
	for len(claims) > 0 {
		s = reopen(t, s)
		got := s.List()
		if len(got) != 1 || !sameClaims(got[0].Claims, claims) {
			t.Fatalf("kept for %v, expected %v", got, claims)
		}
		gone := claims[0]
		claims = claims[1:]
		if err := s.Drop(func(_ jobs.Digest, c blobs.Claim) bool { return c == gone }); err != nil {
			t.Fatal(err)
		}
	}
	expectNothing(t, s, b.Digest)
	for _, c := range list {
		if err := s.Put(c, b, bytes.NewReader(data)); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Drop(func(jobs.Digest, blobs.Claim) bool { return true }); err != nil {
		t.Fatal(err)
	}
	expectNothing(t, s, b.Digest)
}

// sameClaims compares sets.
func sameClaims(a, b []blobs.Claim) bool {
	for _, c := range a {
		if !slices.Contains(b, c) {
			return false
		}
	}
	return len(a) == len(b)
}

func TestStoreDelete(t *testing.T) {
	s := blobstest.NewStore(t, 6)
	b := blobstest.Put(t, s, blobstest.Job(1), []byte("delete"))
	if err := s.Keep(blobs.For(blobstest.Job(2)), b); err != nil {
		t.Fatal(err)
	}
	r, _, err := s.Open(b.Digest)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := s.Delete(b.Digest); err != nil {
			t.Errorf("Delete: %v", err)
		}
	}
	expectNothing(t, s, b.Digest)
	if got, err := io.ReadAll(r); err != nil || string(got) != "delete" {
		t.Errorf("a reader that was open got %q, %v", got, err)
	}
	if err := r.Close(); err != nil {
		t.Error(err)
	}
	blobstest.Put(t, s, blobstest.Job(3), []byte("delete"))
	expectList(t, s, blobs.Kept{Blob: b, Claims: sorted(blobstest.Job(3))})
}

func TestStoreForget(t *testing.T) {
	s := blobstest.NewStore(t, 13)
	only := blobstest.Put(t, s, blobstest.Job(1), []byte("only 1"))
	both := blobstest.Put(t, s, blobstest.Job(1), []byte("1 and 2"))
	if err := s.Keep(blobs.For(blobstest.Job(2)), both); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := blobs.Forget(s, blobstest.Job(1)); err != nil {
			t.Fatalf("Forget: %v", err)
		}
	}
	expectNothing(t, s, only.Digest)
	expectList(t, s, blobs.Kept{Blob: both, Claims: sorted(blobstest.Job(2))})
	if err := blobs.Forget(s, blobstest.Job(2)); err != nil {
		t.Fatal(err)
	}
	expectList(t, s)
	blobstest.Put(t, s, blobstest.Job(1), []byte("thirteen byte"))
}

func TestStoreQuota(t *testing.T) {
	s := blobstest.NewStore(t, 10)
	blobstest.Put(t, s, blobstest.Job(1), []byte("12345"))
	err := s.Put(blobs.For(blobstest.Job(1)), blobstest.BlobOf([]byte("abcdef")), iotest.ErrReader(errors.New("read")))
	expectKind(t, err, jobs.Exhausted)
	if jobs.HintOf(err) == "" {
		t.Error("no hint")
	}
	expectKind(t, s.Put(blobs.For(blobstest.Job(1)), jobs.Blob{Digest: blobstest.NoDigest(), Size: 1<<63 - 2}, strings.NewReader("")), jobs.Exhausted)
	b := blobstest.Put(t, s, blobstest.Job(1), []byte("67890"))
	blobstest.Put(t, s, blobstest.Job(1), nil)
	if err := s.Keep(blobs.For(blobstest.Job(2)), b); err != nil {
		t.Errorf("Keep in a full store: %v", err)
	}
	expectKind(t, s.Put(blobs.For(blobstest.Job(1)), blobstest.BlobOf([]byte("x")), strings.NewReader("x")), jobs.Exhausted)
	if err := s.Delete(b.Digest); err != nil {
		t.Fatal(err)
	}
	blobstest.Put(t, s, blobstest.Job(1), []byte("54321"))
	s.SetQuota(9)
	expectKind(t, s.Put(blobs.For(blobstest.Job(1)), blobstest.BlobOf([]byte("x")), strings.NewReader("x")), jobs.Exhausted)
	if n := len(s.List()); n != 3 {
		t.Errorf("with a smaller quota %d blobs are there, expected all 3", n)
	}
	s.SetQuota(11)
	blobstest.Put(t, s, blobstest.Job(1), []byte("x"))
	expectKind(t, s.Put(blobs.For(blobstest.Job(1)), blobstest.BlobOf([]byte("y")), strings.NewReader("y")), jobs.Exhausted)
	s.SetQuota(0)
	blobstest.Put(t, s, blobstest.Job(1), []byte("as many as there are"))
}

func TestStoreFlip(t *testing.T) {
	s := blobstest.NewStore(t, 0)
	data := []byte("bytes that rot")
	b := blobstest.Put(t, s, blobstest.Job(1), data)
	expectKind(t, s.Verify(t.Context(), blobstest.NoDigest()), jobs.NotFound)
	flip(t, s, b.Digest)
	expectKind(t, s.Verify(t.Context(), b.Digest), jobs.Corrupt)
	expectNothing(t, s, b.Digest)
	expectKind(t, s.Verify(t.Context(), b.Digest), jobs.NotFound)
	blobstest.Put(t, s, blobstest.Job(1), data)
	expectBlob(t, s, b, data)
}

func TestStoreConcurrent(t *testing.T) {
	data := bytes.Repeat([]byte("many at once"), 20_000)
	s := blobstest.NewStore(t, int64(8*len(data)))
	b := blobstest.BlobOf(data)
	var group sync.WaitGroup
	for i := range 8 {
		group.Go(func() {
			if i == 7 {
				expectKind(t, s.Put(blobs.For(blobstest.Job(i)), b, bytes.NewReader(data[1:])), jobs.Corrupt)
				return
			}
			if err := s.Put(blobs.For(blobstest.Job(i%3)), b, bytes.NewReader(data)); err != nil {
				t.Errorf("Put %d: %v", i, err)
			}
		})
	}
	group.Wait()
	expectBlob(t, s, b, data)
	expectList(t, s, blobs.Kept{Blob: b, Claims: sorted(blobstest.Job(0), blobstest.Job(1), blobstest.Job(2))})
	blobstest.Put(t, s, blobstest.Job(0), bytes.Repeat(data, 7)) // fits if the one blob was counted once
}

// testStampede does everything at once. What each call finds is open, but in the end the store has all that it
// claims.
func TestStoreStampede(t *testing.T) {
	s := blobstest.NewStore(t, 0)
	var group sync.WaitGroup
	for i := range 6 {
		group.Go(func() {
			for step := range 10 {
				data := []byte{byte((i + step) % 2)}
				b := blobstest.BlobOf(data)
				switch (i * (step + 1)) % 5 {
				case 0:
					allow(t, s.Delete(b.Digest))
				case 1:
					allow(t, blobs.Forget(s, blobstest.Job(step%2)))
				case 2:
					allow(t, s.Keep(blobs.For(blobstest.Job(step%2)), b), jobs.NotFound, jobs.Unavailable)
				default:
					allow(t, s.Put(blobs.For(blobstest.Job(step%3)), b, bytes.NewReader(data)), jobs.Unavailable)
				}
			}
		})
	}
	group.Wait()
	for _, k := range s.List() {
		if err := s.Verify(t.Context(), k.Blob.Digest); err != nil || len(k.Claims) == 0 {
			t.Errorf("%v: %v", k, err)
		}
	}
	want := s.List()
	expectList(t, reopen(t, s), want...)
}

func TestStoreReopen(t *testing.T) {
	s := blobstest.NewStore(t, 0)
	one, two := []byte("one"), []byte("two")
	b1, b2 := blobstest.Put(t, s, blobstest.Job(1), one), blobstest.Put(t, s, blobstest.Job(1), two)
	empty := blobstest.Put(t, s, blobstest.Job(3), nil)
	if err := s.Keep(blobs.For(blobstest.Job(2)), b1); err != nil {
		t.Fatal(err)
	}
	want := s.List()
	s = reopen(t, s)
	expectList(t, s, want...)
	expectBlob(t, s, b1, one)
	expectBlob(t, s, empty, nil)
	if err := errors.Join(blobs.Forget(s, blobstest.Job(1)), s.Delete(empty.Digest)); err != nil {
		t.Fatal(err)
	}
	s = reopen(t, s)
	expectNothing(t, s, b2.Digest)
	expectList(t, s, blobs.Kept{Blob: b1, Claims: sorted(blobstest.Job(2))})
}

func expectBlob(t *testing.T, s blobs.Store, b jobs.Blob, data []byte) {
	t.Helper()
	if !s.Has(b.Digest) {
		t.Fatalf("blob of %d bytes is not here", b.Size)
	}
	r, size, err := s.Open(b.Digest)
	if err != nil || size != b.Size {
		t.Fatalf("Open returned size %d, %v; expected %d", size, err, b.Size)
	}
	got, err := io.ReadAll(r)
	if err = errors.Join(err, r.Close()); err != nil || !bytes.Equal(got, data) {
		t.Fatalf("read %d bytes, %v; expected the %d stored", len(got), err, len(data))
	}
}

func expectNothing(t *testing.T, s blobs.Store, d jobs.Digest) {
	t.Helper()
	_, _, err := s.Open(d)
	expectKind(t, err, jobs.NotFound)
	if s.Has(d) || s.Holds(blobstest.Job(1), d) {
		t.Error("the store claims a blob that it has not got")
	}
	for _, k := range s.List() {
		if k.Blob.Digest == d {
			t.Error("the blob is listed")
		}
	}
}

func expectList(t *testing.T, s blobs.Store, want ...blobs.Kept) {
	t.Helper()
	if got := s.List(); len(got)+len(want) > 0 && !reflect.DeepEqual(got, want) {
		t.Errorf("List returned %v\nexpected %v", got, want)
	}
}

// allow fails the test for an error of any other kind than these.
func allow(t *testing.T, err error, kinds ...jobs.ErrorKind) {
	t.Helper()
	if err != nil && !slices.Contains(kinds, jobs.KindOf(err)) {
		t.Error(err)
	}
}
