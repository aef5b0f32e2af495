package blobs_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

var unit = jobs.UnitID{Job: job, Unit: 7}

// office makes members that may hold blobs.
func office(nodes ...*node) []peer.Member {
	list := members(nodes...)
	for i := range list {
		list[i].Role, list[i].Class, list[i].Reachable = peer.Agent, peer.Office, true
	}
	return list
}

// checkpointer is an agent that runs a unit.
type checkpointer struct {
	*node
	client *blobs.Client
}

// saves stores parts of a checkpoint here.
func (c *checkpointer) saves(t *testing.T, parts ...string) []jobs.Blob {
	t.Helper()
	var list []jobs.Blob
	for _, data := range parts {
		b := blobstest.BlobOf([]byte(data))
		if err := c.store.Put(c.client.OwnCheckpoint(unit), b, bytes.NewReader([]byte(data))); err != nil {
			t.Fatal(err)
		}
		list = append(list, b)
	}
	return list
}

func digests(list []jobs.Blob) []jobs.Digest {
	var out []jobs.Digest
	for _, b := range list {
		out = append(out, b.Digest)
	}
	return out
}

// expectHeld compares what a store has.
func expectHeld(t *testing.T, who string, s blobs.Store, want ...jobs.Blob) {
	t.Helper()
	got := s.List()
	for _, b := range want {
		if !s.Holds(job, b.Digest) {
			t.Errorf("%s lacks one of %d bytes", who, b.Size)
		}
	}
	if len(got) != len(want) {
		t.Errorf("%s has %d blobs, expected %d", who, len(got), len(want))
	}
}

// TestPlaceCheckpoint: two others have all parts, a base is given once, and what is no longer needed goes.
func TestPlaceCheckpoint(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		self, client := n.client(0)
		c := &checkpointer{self, client}
		a, z := n.honest("a"), n.honest("z")
		all := office(self, a, z)
		first := c.saves(t, "base", "one")
		receipts, err := client.PlaceCheckpoint(t.Context(), blobs.Parts{Unit: unit, Blobs: first}, all)
		if err != nil || len(receipts) != 4 {
			t.Fatalf("%d receipts, %v", len(receipts), err)
		}
		for _, b := range first {
			found := 0
			for _, p := range []*node{a, z} {
				for _, e := range receipts {
					if blobs.CheckReceipt(e, record.Receipt{Holder: p.ID, Blob: b, Job: job}) == nil {
						found++
					}
				}
			}
			if found != 2 {
				t.Errorf("%d receipts for a part", found)
			}
		}
		// The second keeps the first, its base does not travel.
		second := c.saves(t, "base", "second")
		if err := self.store.Drop(func(d jobs.Digest, _ blobs.Claim) bool { return d == second[0].Digest }); err != nil {
			t.Fatal(err) // nothing to send
		}
		receipts, err = client.PlaceCheckpoint(t.Context(), blobs.Parts{Unit: unit, Blobs: second, Keep: digests(first), Receipts: receipts}, all)
		if err != nil || len(receipts) != 4 {
			t.Fatalf("%d receipts, %v", len(receipts), err)
		}
		for name, p := range map[string]*node{"a": a, "z": z} {
			expectHeld(t, name, p.store, first[0], first[1], second[1])
		}
		// A holder that lost the base gets it again.
		c.saves(t, "base")
		if err := a.store.Delete(first[0].Digest); err != nil {
			t.Fatal(err)
		}
		third := c.saves(t, "base", "the third")
		_, err = client.PlaceCheckpoint(t.Context(), blobs.Parts{Unit: unit, Blobs: third, Keep: digests(second), Receipts: receipts}, all)
		if err != nil {
			t.Fatal(err)
		}
		for name, s := range map[string]blobs.Store{"a": a.store, "z": z.store, "self": self.store} {
			expectHeld(t, name, s, third[0], second[1], third[1])
		}
		if err := client.Release(t.Context(), job, []uint64{unit.Unit}, all); err != nil {
			t.Fatal(err)
		}
		for name, s := range map[string]blobs.Store{"a": a.store, "z": z.store, "self": self.store} {
			expectHeld(t, name, s)
		}
	})
}

// TestPlaceCheckpointElsewhere: the next choices are asked where the first are off, and this peer itself keeps it
// where nobody else is.
func TestPlaceCheckpointElsewhere(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		self, client := n.client(0)
		c := &checkpointer{self, client}
		parts := blobs.Parts{Unit: unit, Blobs: c.saves(t, "base", "changes")}
		nodes := []*node{self}
		for i := range 2 {
			nodes = append(nodes, n.honest(fmt.Sprint("here", i)), n.node(fmt.Sprint("off", i)))
		}
		receipts, err := client.PlaceCheckpoint(t.Context(), parts, office(nodes...))
		if err != nil || len(receipts) != 4 {
			t.Errorf("%d receipts, %v", len(receipts), err)
		}
		receipts, err = client.PlaceCheckpoint(t.Context(), parts, office(self))
		if err != nil || len(receipts) != 2 {
			t.Errorf("alone: %d receipts, %v", len(receipts), err)
		}
		_, err = client.PlaceCheckpoint(t.Context(), parts, office(self, n.node("off")))
		expectKind(t, err, jobs.Unavailable)
		expectHeld(t, "self", self.store, parts.Blobs...)
	})
}

func TestPlaceCheckpointDoesNotWait(t *testing.T) {
	for _, test := range []struct {
		choices string // in their order
		holders int
		within  time.Duration
	}{
		{"full ok ok ok", 2, 0},
		{"ok busy ok ok", 2, 0},
		{"hung ok ok ok", 2, blobs.MinGrace},
		{"ok slow ok ok", 2, blobs.MinGrace},
		{"ok hung hung ok", 2, 2 * blobs.MinGrace},
		{"hung hung ok ok", 2, blobs.MaxStall},
		{"ok slow", 1, blobs.MinGrace},
		{"busy busy", 0, 10 * time.Second},
	} {
		t.Run(test.choices, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				self, client := n.client(0)
				states := strings.Fields(test.choices)
				ranked := peer.CheckpointHolders(unit, office(n.node("a"), n.node("b"), n.node("c"), n.node("d")), len(states))
				var nodes []*node
				for i, state := range states {
					if state == "hung" {
						n.fake(ranked[i].Address, &fake{put: hang})
						continue
					}
					p := n.honest(ranked[i].Address)
					switch nodes = append(nodes, p); state {
					case "full":
						p.rules.write = jobs.Errorf(jobs.Exhausted, "no room")
					case "busy":
						p.rules.write = jobs.Errorf(jobs.Exhausted, "too many transfers at once")
					case "slow":
						p.throttle.Set(32<<10, 1<<40)
					}
				}
				parts, began := (&checkpointer{self, client}).saves(t, string(randomBytes(0, 512<<10)), "changes"), time.Now()
				receipts, err := client.PlaceCheckpoint(t.Context(), blobs.Parts{Unit: unit, Blobs: parts}, ranked)
				if len(receipts) != 2*test.holders || (err == nil) != (test.holders > 0) || time.Since(began) > test.within {
					t.Errorf("%d receipts after %s: %v", len(receipts), time.Since(began), err)
				}
				time.Sleep(time.Minute) // No transfer may continue.
				if got := len(slices.DeleteFunc(nodes, func(p *node) bool { return len(p.store.List()) == 0 })); got != test.holders {
					t.Errorf("%d members have parts", got)
				}
			})
		})
	}
}

func TestCheckpointsShareASlowLink(t *testing.T) {
	const units, size = 4, 2 << 20
	inBubble(t, func(t *testing.T, n *network) {
		self, client := n.client(0)
		pool := office(n.honest("a"), n.honest("b"), n.honest("c"), n.honest("d"), n.honest("e"), n.honest("f"))
		n.limitLink(64 << 10)
		var work sync.WaitGroup
		for u := range uint64(units) {
			parts := blobs.Parts{Unit: jobs.UnitID{Job: job, Unit: u}, Blobs: []jobs.Blob{blobstest.Put(t, self.store, job, randomBytes(byte(u), size))}}
			work.Go(func() {
				if _, err := client.PlaceCheckpoint(t.Context(), parts, pool); err != nil {
					t.Error(err)
				}
			})
		}
		work.Wait()
		if copies := float64(n.bytes.Load()) / (units * size); copies > 2.5 {
			t.Errorf("%.2f copies were sent", copies)
		}
		time.Sleep(time.Minute) // The link's last packets arrive.
	})
}

// slowSync is a store that takes a minute to finish writing one blob.
type slowSync struct {
	blobs.Store
	blob jobs.Blob
}

func (s slowSync) Put(c blobs.Claim, b jobs.Blob, r io.Reader) error {
	if b == s.blob {
		defer time.Sleep(time.Minute)
	}
	return s.Store.Put(c, b, r)
}

func TestAbandonedCheckpointKeepsTheNewerOne(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		self, client := n.client(0)
		c, a := &checkpointer{self, client}, n.honest("a")
		store := slowSync{a.store, blobstest.BlobOf([]byte("older"))}
		n.serve("a", blobs.NewService(blobs.ServiceOptions{Store: store, Policy: &a.rules, Key: a.key, Allow: a.rules.check}))
		all := office(a, n.honest("z"))
		for _, data := range []string{"older", "newer"} {
			if _, err := client.PlaceCheckpoint(t.Context(), blobs.Parts{Unit: unit, Blobs: c.saves(t, data)}, all); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(2 * time.Minute)
		expectHeld(t, "a", a.store, blobstest.BlobOf([]byte("newer")))
	})
}

// long says of more blobs than it was asked of that it has not got them.
type long struct{ *blobs.Service }

func (long) Have(_ context.Context, req *gridv1.HaveRequest) (*gridv1.HaveReply, error) {
	return &gridv1.HaveReply{Have: make([]bool, len(req.GetDigests())+1)}, nil
}

// TestLongAnswerOfAHolder: a holder that says more than it was asked loses nothing but its own part in the next checkpoint.
func TestLongAnswerOfAHolder(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		self, client := n.client(0)
		c := &checkpointer{self, client}
		a := n.honest("a")
		n.serve("a", long{blobs.NewService(blobs.ServiceOptions{Store: a.store, Policy: &a.rules, Key: a.key, Allow: a.rules.check})})
		all := office(self, a, n.honest("z"))
		parts := blobs.Parts{Unit: unit, Blobs: c.saves(t, "base")}
		var err error
		if parts.Receipts, err = client.PlaceCheckpoint(t.Context(), parts, all); err != nil {
			t.Fatal(err)
		}
		if receipts, err := client.PlaceCheckpoint(t.Context(), parts, all); err != nil || len(receipts) != 1 {
			t.Errorf("%d receipts, %v", len(receipts), err)
		}
	})
}

// TestReleaseIsForOnesOwn: no author takes away what another put, a job, or another unit needs.
func TestReleaseIsForOnesOwn(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		p := n.honest("p")
		mine, theirs := jobs.KeyID{1}, jobs.KeyID{2}
		data := map[string][]byte{}
		put := func(name string, c blobs.Claim) {
			data[name] = []byte(name)
			if err := p.store.Put(c, blobstest.BlobOf(data[name]), bytes.NewReader(data[name])); err != nil {
				t.Fatal(err)
			}
		}
		checkpoint := func(author jobs.KeyID, unit uint64) blobs.Claim {
			return blobs.Claim{Job: job, Kind: blobs.Checkpoint, Author: author, Unit: unit}
		}
		put("mine", checkpoint(mine, 7))
		put("mine of another unit", checkpoint(mine, 8))
		put("another's", checkpoint(theirs, 7))
		put("both", checkpoint(mine, 7))
		put("both", checkpoint(theirs, 7))
		put("program", blobs.For(job))
		put("program", checkpoint(mine, 7))
		for range 2 {
			if _, err := n.raw(p).Release(t.Context(), &gridv1.ReleaseRequest{Job: job[:], Units: []uint64{7, 9}}); err != nil {
				t.Fatal(err)
			}
		}
		for name := range data {
			if got := p.store.Has(blobstest.BlobOf(data[name]).Digest); got != (name != "mine") {
				t.Errorf("%s: here %v", name, got)
			}
		}
		for _, bad := range []*gridv1.ReleaseRequest{{}, {Job: job[:3]}, {Job: job[:], Units: make([]uint64, blobs.MaxRelease+1)}} {
			_, err := n.raw(p).Release(t.Context(), bad)
			expectKind(t, err, jobs.Invalid)
		}
		p.rules.allow = jobs.Errorf(jobs.Denied, "no")
		_, err := n.raw(p).Release(t.Context(), &gridv1.ReleaseRequest{Job: job[:], Units: []uint64{8}})
		expectKind(t, err, jobs.Denied)
	})
}

// TestCheckpointsAreBounded: whatever an author puts, of a unit it has no more than it may keep.
func TestCheckpointsAreBounded(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		p := n.honest("p")
		var keep [][]byte
		for i := range 5 * blobs.MaxKeep {
			b := blobstest.BlobOf([]byte{byte(i)})
			h := header(job, b)
			h.Header.Kind, h.Header.Unit, h.Header.Keep = gridv1.BlobKind_BLOB_KIND_CHECKPOINT, 7, keep[max(0, len(keep)-blobs.MaxKeep):]
			stream, err := n.raw(p).Put(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range []*gridv1.PutRequest{h, {Data: []byte{byte(i)}}} {
				if err := stream.Send(m); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := stream.CloseAndRecv(); err != nil {
				t.Fatal(err)
			}
			keep = append(keep, b.Digest[:])
		}
		if got := len(p.store.List()); got != blobs.MaxKeep+1 {
			t.Errorf("%d blobs are kept of one unit", got)
		}
	})
}
