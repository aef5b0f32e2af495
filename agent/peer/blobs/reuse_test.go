package blobs_test

import (
	"context"
	"slices"
	"testing"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
)

// oneRelatedJob lets every job reuse the blobs of one earlier job.
type oneRelatedJob struct {
	rules
	related jobs.JobID
}

func (r *oneRelatedJob) MayReuse(_, earlier jobs.JobID) bool { return earlier == r.related }

func TestReuseKeepsOnlyTheBlobsOfRelatedJobs(t *testing.T) {
	for name, test := range map[string]struct {
		role    peer.Role
		write   error
		allowed bool
	}{
		"coordinator":    {peer.Coordinator, nil, true},
		"agent":          {peer.Agent, nil, false},
		"refused writes": {peer.Coordinator, jobs.Errorf(jobs.Unavailable, "draining"), false},
	} {
		inBubble(t, func(t *testing.T, n *network) {
			earlier, foreign, next := blobstest.Job(1), blobstest.Job(2), blobstest.Job(3)
			p, store := n.node("p"), blobstest.NewStore(t, 0)
			n.serve("p", blobs.NewService(blobs.ServiceOptions{
				Store: store, Policy: &oneRelatedJob{rules{write: test.write}, earlier}, Key: p.key,
				Allow: func(context.Context, string) (identity.Caller, error) { return identity.Caller{Role: test.role}, nil },
			}))
			own, others := blobstest.Put(t, store, earlier, []byte("own")).Digest, blobstest.Put(t, store, foreign, []byte("foreign")).Digest
			conn, err := n.Conn(p.Address, p.ID)
			if err != nil {
				t.Fatal(err)
			}
			absent := slices.Repeat([]jobs.Digest{{9}}, blobs.MaxHave)
			kept, err := blobs.Reuse(t.Context(), conn, next, append(absent, others, own))
			if (err == nil) != test.allowed || slices.Equal(kept, []jobs.Digest{own}) != test.allowed || store.Holds(next, own) != test.allowed || store.Holds(next, others) {
				t.Errorf("%s: kept %v: %v", name, kept, err)
			}
		})
	}
}

func TestKeepAllIsDurableAndSkipsMissingBlobs(t *testing.T) {
	folder, next := newFolder(t), blobstest.Job(2)
	s := blobstest.OpenStore(t, folder, 0)
	a, b := blobstest.Put(t, s, blobstest.Job(1), []byte("a")), blobstest.Put(t, s, blobstest.Job(1), []byte("b"))
	missing := blobstest.BlobOf([]byte("missing"))
	if err := blobs.KeepAll(s, blobs.For(next), []jobs.Blob{a, missing, a, b}); jobs.KindOf(err) != jobs.NotFound {
		t.Errorf("error %v", err)
	}
	for _, s := range []*blobs.Dir{s, blobstest.OpenStore(t, folder, 0)} {
		if !s.Holds(next, a.Digest) || !s.Holds(next, b.Digest) || s.Has(missing.Digest) {
			t.Errorf("the store has %v", s.List())
		}
	}
}

func TestHasOtherJob(t *testing.T) {
	store, current := blobstest.NewStore(t, 0), blobstest.Job(3)
	var shared jobs.Digest
	for n := 1; n <= 3; n++ {
		shared = blobstest.Put(t, store, blobstest.Job(n), []byte("shared")).Digest
	}
	for n, want := range []bool{false, true, true, false} {
		if got := blobs.HasOtherJob(store, current, shared, func(id jobs.JobID) bool { return id == blobstest.Job(n) }); got != want {
			t.Errorf("job %d: got %t", n, got)
		}
	}
	own := blobstest.Put(t, store, current, []byte("own")).Digest
	for d, want := range map[jobs.Digest]bool{shared: true, own: false, {9}: false} {
		if got := blobs.HasOtherJob(store, current, d, nil); got != want {
			t.Errorf("any job for blob %s: got %t", d, got)
		}
	}
}

func TestKeptFor(t *testing.T) {
	store := blobstest.NewStore(t, 0)
	blobstest.Put(t, store, blobstest.Job(1), []byte("other"))
	blobstest.Put(t, store, blobstest.Job(1), []byte("shared"))
	want := []jobs.Blob{blobstest.Put(t, store, blobstest.Job(2), []byte("shared"))}
	if got := blobs.KeptFor(store, map[jobs.JobID]bool{blobstest.Job(1): false, blobstest.Job(2): true}); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
