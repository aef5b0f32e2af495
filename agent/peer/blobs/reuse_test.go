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
			p, store := n.node("p"), blobs.NewMemory(0)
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
	s := openDir(t, folder, 0)
	a, b := blobstest.Put(t, s, blobstest.Job(1), []byte("a")), blobstest.Put(t, s, blobstest.Job(1), []byte("b"))
	missing := blobstest.BlobOf([]byte("missing"))
	if err := blobs.KeepAll(s, blobs.For(next), []jobs.Blob{a, missing, a, b}); jobs.KindOf(err) != jobs.NotFound {
		t.Errorf("error %v", err)
	}
	for _, s := range []*blobs.Dir{s, openDir(t, folder, 0)} {
		if !s.Holds(next, a.Digest) || !s.Holds(next, b.Digest) || s.Has(missing.Digest) {
			t.Errorf("the store has %v", s.List())
		}
	}
}
