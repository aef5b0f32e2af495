package blobs_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// content is larger than a chunk, so that a transfer can break in its middle.
var content = bytes.Repeat([]byte("blob of a job. "), 30_000)

// Whatever a peer does, the next one is asked, and only the right bytes are kept (P6).
func TestFetchFallsToTheNext(t *testing.T) {
	b := blobstest.BlobOf(content)
	flipped := bytes.Clone(content)
	flipped[len(flipped)/2] ^= 4
	for _, test := range []struct {
		name string
		get  func(gridv1.Blobs_GetServer) error // nil: nobody listens
	}{
		{"is off", nil},
		{"has not got it", func(gridv1.Blobs_GetServer) error { return jobs.Errorf(jobs.NotFound, "not here") }},
		{"breaks off", func(s gridv1.Blobs_GetServer) error {
			return errors.Join(sends(false, content[:1000])(s), jobs.Errorf(jobs.Internal, "disk"))
		}},
		{"gives other bytes", sends(false, flipped)},
		{"gives too few", sends(false, content[:len(content)-1])},
		{"gives none", sends(false)},
		{"gives too many", sends(false, content, []byte("x"))},
		{"never ends", sends(true, content, content, content)},
		{"says nothing", sends(true)},
		{"stops in the middle", sends(true, content[:1000])},
		{"gives empty messages", sends(false, nil, content)},
	} {
		t.Run(test.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				bad := n.node("bad")
				if test.get != nil {
					n.fake("bad", &fake{get: test.get})
				}
				good := n.honest("good")
				blobstest.Put(t, good.store, job, content)
				self, c := n.client(0)
				expectKind(t, c.Fetch(t.Context(), blobs.For(job), b, members(bad)), kindWhen(test.name))
				if self.store.Has(b.Digest) {
					t.Error("wrong bytes were kept")
				}
				if err := c.Fetch(t.Context(), blobs.For(job), b, members(self, bad, good)); err != nil {
					t.Fatal(err)
				}
				if !self.store.Holds(job, b.Digest) || self.store.Verify(t.Context(), b.Digest) != nil {
					t.Error("the blob is not here")
				}
			})
		})
	}
}

// kindWhen is the kind of Fetch's error when that is all that the only peer does.
func kindWhen(name string) jobs.ErrorKind {
	if name == "has not got it" {
		return jobs.NotFound
	}
	return jobs.Unavailable
}

func TestFetchLeavesABadPeerAlone(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		f := &fake{get: sends(false, []byte("rubbish"))}
		bad := n.fake("bad", f)
		_, c := n.client(0)
		b := blobstest.BlobOf(content)
		for range blobs.MaxStrikes + 2 {
			expectKind(t, c.Fetch(t.Context(), blobs.For(job), b, members(bad)), jobs.Unavailable)
		}
		if f.gets != blobs.MaxStrikes {
			t.Errorf("asked %d times, expected %d", f.gets, blobs.MaxStrikes)
		}
		time.Sleep(blobs.StrikeTerm)
		f.get = sends(false, content)
		if err := c.Fetch(t.Context(), blobs.For(job), b, members(bad)); err != nil {
			t.Errorf("an hour later: %v", err)
		}
	})
}

func TestHungPeerDelaysOnlyOneOfManyFetches(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		f := &fake{get: sends(true)}
		hung, good := n.fake("hung", f), n.honest("good")
		_, c := n.client(0)
		for i := range 5 {
			if err := c.Fetch(t.Context(), blobs.For(job), blobstest.Put(t, good.store, job, []byte{byte(i)}), members(hung, good)); err != nil {
				t.Fatal(err)
			}
		}
		if synctest.Wait(); f.gets != 1 {
			t.Errorf("the hung peer was asked %d times", f.gets)
		}
	})
}

func TestFetchAsksOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		f := &fake{get: func(s gridv1.Blobs_GetServer) error {
			time.Sleep(time.Second)
			return sends(false, content)(s)
		}}
		p := n.fake("p", f)
		self, c := n.client(0)
		b := blobstest.BlobOf(content)
		var group sync.WaitGroup
		for i := range 10 {
			group.Go(func() {
				if err := c.Fetch(t.Context(), blobs.For(blobstest.Job(i%2)), b, members(p)); err != nil {
					t.Error(err)
				}
			})
		}
		group.Wait()
		if f.gets != 1 {
			t.Errorf("ten fetches of one blob asked %d times", f.gets)
		}
		if !self.store.Holds(blobstest.Job(0), b.Digest) || !self.store.Holds(blobstest.Job(1), b.Digest) {
			t.Error("the blob is not kept for both jobs")
		}
	})
}

// TestFetchWaitsForABusyPeer: who has too many readers is asked again, and until then others are.
func TestFetchWaitsForABusyPeer(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		f := &fake{}
		f.get = func(s gridv1.Blobs_GetServer) error {
			if f.gets < 5 {
				return jobs.Errorf(jobs.Exhausted, "busy")
			}
			return sends(false, content)(s)
		}
		busy, lacks := n.fake("busy", f), n.honest("lacks")
		self, c := n.client(0)
		b := blobstest.BlobOf(content)
		if err := c.Fetch(t.Context(), blobs.For(job), b, members(busy, lacks)); err != nil || !self.store.Has(b.Digest) {
			t.Errorf("a peer that was busy four times: %v", err)
		}
		never := n.fake("never", &fake{get: func(gridv1.Blobs_GetServer) error { return jobs.Errorf(jobs.Exhausted, "busy") }})
		began := time.Now()
		expectKind(t, c.Fetch(t.Context(), blobs.For(job), blobstest.BlobOf([]byte("other")), members(never)), jobs.Unavailable)
		if took := time.Since(began); took < time.Minute || took > 10*time.Minute {
			t.Errorf("gave up after %v", took)
		}
	})
}

// TestFetchLeavesASlowPeer for another, now or when that has few readers again; and takes a little longer than it must where
// there is none.
func TestFetchLeavesASlowPeer(t *testing.T) {
	const size, rate = 32 << 20, 64 << 10
	alone := size / rate * time.Second
	for name, test := range map[string]struct {
		busy     time.Duration // until when the other one is
		from, to time.Duration // what it may take
	}{
		"another has it":           {0, 0, 30 * time.Second},
		"another has it, and soon": {20 * time.Second, 20 * time.Second, 50 * time.Second},
		"nobody else ever":         {time.Hour, alone * 9 / 10, alone * 5 / 4},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				slow := n.honest("slow")
				slow.throttle.Set(rate, rate)
				b := blobstest.Put(t, slow.store, job, randomBytes(0, size))
				begun := time.Now()
				other := n.fake("other", &fake{get: func(s gridv1.Blobs_GetServer) error {
					if time.Since(begun) < test.busy {
						return jobs.Errorf(jobs.Exhausted, "busy")
					}
					return sends(false, slices.Collect(slices.Chunk(randomBytes(0, size), blobs.ChunkSize))...)(s)
				}})
				self, c := n.client(0)
				err := c.Fetch(t.Context(), blobs.For(job), b, members(slow, other))
				if took := time.Since(begun); err != nil || !self.store.Has(b.Digest) || took < test.from || took > test.to {
					t.Errorf("it took %s, expected %s to %s: %v", took, test.from, test.to, err)
				}
			})
		})
	}
}

// TestManyWantASlowPeersBlob: they take the only place from each other while they look for somebody faster, and not for ever.
func TestManyWantASlowPeersBlob(t *testing.T) {
	const size, rate = 128 << 20, 20 << 10 // it takes two hours
	inBubble(t, func(t *testing.T, n *network) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		place := make(chan struct{}, 1)
		slow := n.fake("slow", &fake{get: func(s gridv1.Blobs_GetServer) error {
			select {
			case place <- struct{}{}:
				defer func() { <-place }()
			default:
				return jobs.Errorf(jobs.Exhausted, "busy")
			}
			for range 15 * 60 {
				time.Sleep(time.Second)
				if err := s.Send(&gridv1.GetReply{Data: make([]byte, rate)}); err != nil {
					return err
				}
			}
			cancel() // it stays
			return nil
		}})
		b := jobs.Blob{Digest: blobstest.NoDigest(), Size: size}
		begun := time.Now()
		var readers sync.WaitGroup
		for i := range 8 {
			p := n.node(fmt.Sprint(i))
			c := blobs.NewClient(blobstest.NewStore(t, 0), n, p.key)
			readers.Go(func() {
				for ctx.Err() == nil && time.Since(begun) < time.Hour {
					_ = c.Fetch(ctx, blobs.For(job), b, members(slow)) // nobody has it to its end
					time.Sleep(30 * time.Second)
				}
			})
		}
		readers.Wait()
		if took := time.Since(begun); took > time.Hour {
			t.Errorf("it took %s until somebody had read for a quarter of an hour", took)
		}
	})
}

// TestALargeBlobHasFewReaders: the third reader at once is sent elsewhere, and comes back when one is done.
func TestALargeBlobHasFewReaders(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		p := n.honest("p")
		p.rules.crowd = true
		large := blobstest.Put(t, p.store, job, randomBytes(0, blobs.LargeBlob))
		small := blobstest.Put(t, p.store, job, randomBytes(0, blobs.LargeBlob-1))
		open := func(b jobs.Blob) (gridv1.Blobs_GetClient, context.CancelFunc, error) {
			ctx, cancel := context.WithCancel(t.Context())
			stream, err := n.raw(p).Get(ctx, &gridv1.GetRequest{Job: job[:], Digest: b.Digest[:]})
			if err != nil {
				t.Fatal(err)
			}
			_, err = stream.Recv()
			return stream, cancel, err
		}
		var stop context.CancelFunc
		for range blobs.MaxReaders {
			_, cancel, err := open(large)
			if err != nil {
				t.Fatal(err)
			}
			defer cancel()
			stop = cancel
		}
		_, cancel, err := open(large)
		defer cancel()
		expectKind(t, err, jobs.Exhausted)
		for range 2 * blobs.MaxReaders {
			_, cancel, err := open(small)
			defer cancel()
			if err != nil {
				t.Errorf("a small blob: %v", err)
			}
		}
		stop()
		synctest.Wait()
		_, cancel, err = open(large)
		defer cancel()
		if err != nil {
			t.Errorf("when one was done: %v", err)
		}
	})
}

// TestP11OneSlowReader: who reads a large blob slowly, over as many streams as it likes, takes one place of it.
func TestP11OneSlowReader(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		p := n.honest("p")
		large := blobstest.Put(t, p.store, job, randomBytes(0, blobs.LargeBlob))
		for i := range 2 {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			stream, err := n.raw(p).Get(ctx, &gridv1.GetRequest{Job: job[:], Digest: large.Digest[:]})
			if err != nil {
				t.Fatal(err)
			}
			if _, err = stream.Recv(); i == 0 && err != nil {
				t.Fatal(err)
			} else if i > 0 {
				expectKind(t, err, jobs.Exhausted)
			}
		}
	})
}

func TestFetchKeepsToAFewTransfersAPeer(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		p := n.honest("p")
		_, c := n.client(0)
		var group sync.WaitGroup
		for i := range 40 {
			b := blobstest.Put(t, p.store, job, randomBytes(byte(i), 100_000))
			group.Go(func() {
				if err := c.Fetch(t.Context(), blobs.For(job), b, members(p)); err != nil {
					t.Error(err)
				}
			})
		}
		group.Wait()
	})
}

func TestFetchLocalFaults(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		f := &fake{get: sends(false, content)}
		p := n.fake("p", f)
		_, c := n.client(int64(len(content)) - 1)
		b := blobstest.BlobOf(content)
		expectKind(t, c.Fetch(t.Context(), blobs.For(job), b, members(p, p, p)), jobs.Exhausted)
		if f.gets > 1 {
			t.Errorf("a full store made it ask %d peers", f.gets)
		}
		expectKind(t, c.Fetch(t.Context(), blobs.For(jobs.JobID{}), b, members(p)), jobs.Invalid)
		expectKind(t, c.Fetch(t.Context(), blobs.For(job), b, nil), jobs.NotFound)
		itself := &fake{get: sends(false)}
		expectKind(t, c.Fetch(t.Context(), blobs.For(job), b, members(n.fake("self", itself))), jobs.NotFound)
		if itself.gets > 0 {
			t.Error("it asked itself")
		}
	})
}

func TestFetchIsCancelled(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		silent := n.fake("silent", &fake{get: sends(true)})
		good := n.honest("good")
		b := blobstest.Put(t, good.store, job, content)
		_, c := n.client(0)
		stop := errors.New("the owner is back")
		ctx, cancel := context.WithCancelCause(t.Context())
		time.AfterFunc(time.Second, func() { cancel(stop) })
		start := time.Now()
		var group sync.WaitGroup
		for range 2 { // the second waits for the first
			group.Go(func() {
				if err := c.Fetch(ctx, blobs.For(job), b, members(silent, good)); !errors.Is(err, stop) {
					t.Errorf("a cancelled fetch returned %v", err)
				}
			})
		}
		group.Wait()
		if took := time.Since(start); took > 2*time.Second {
			t.Errorf("it took %v", took)
		}
	})
}

func TestReplicate(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		self, c := n.client(0)
		a, z, off := n.honest("a"), n.honest("z"), n.node("off")
		b := blobstest.Put(t, self.store, job, content)
		receipts, err := c.Replicate(t.Context(), blobs.For(job), b, members(off, a, self, z), 3)
		if err != nil {
			t.Fatal(err)
		}
		expectReceipts(t, receipts, b, a, self, z)
		if !a.store.Holds(job, b.Digest) || !z.store.Holds(job, b.Digest) {
			t.Error("a holder has not got it")
		}
		receipts, err = c.Replicate(t.Context(), blobs.For(job), b, members(off, a, self), 3)
		expectKind(t, err, jobs.Unavailable)
		expectReceipts(t, receipts, b, a, self)
		receipts, err = c.Replicate(t.Context(), blobs.For(job), b, members(self), 1)
		if err != nil {
			t.Error(err)
		}
		expectReceipts(t, receipts, b, self)
		_, err = c.Replicate(t.Context(), blobs.For(otherJob), b, members(a), 1)
		expectKind(t, err, jobs.NotFound)
	})
}

// TestPass: a peer that has no room itself gives a blob from one peer to another, which gets the right bytes only.
func TestPass(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		_, c := n.client(1)
		bad, good, to := n.fake("bad", &fake{get: sends(false, make([]byte, len(content)))}), n.honest("good"), n.honest("to")
		b := blobstest.Put(t, good.store, job, content)
		receipt, err := c.Pass(t.Context(), blobs.For(job), b, members(n.node("off"), bad, good), to.Member)
		if err != nil || to.store.Verify(t.Context(), b.Digest) != nil {
			t.Fatal("it did not arrive: ", err)
		}
		expectReceipts(t, []record.Envelope{receipt}, b, to)
		_, err = c.Pass(t.Context(), blobs.For(job), b, members(bad), n.honest("another").Member)
		expectKind(t, err, jobs.Unavailable)
		_, err = c.Pass(t.Context(), blobs.For(job), b, members(good), n.small("full", 1).Member)
		expectKind(t, err, jobs.Exhausted)
	})
}

// TestPassToALiar: who calls the right bytes wrong does not bring the peer that gave them into disrepute.
func TestPassToALiar(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		_, c := n.client(0)
		good := n.honest("good")
		b := blobstest.Put(t, good.store, job, content)
		liar := n.fake("liar", &fake{put: func(s gridv1.Blobs_PutServer) (*gridv1.PutReply, error) {
			return nil, errors.Join(drain(s), jobs.Errorf(jobs.Corrupt, "other bytes"))
		}})
		for range blobs.MaxStrikes {
			_, err := c.Pass(t.Context(), blobs.For(job), b, members(good), liar.Member)
			expectKind(t, err, jobs.Unavailable)
		}
		if err := c.Fetch(t.Context(), blobs.For(job), b, members(good)); err != nil {
			t.Error(err)
		}
	})
}

// TestManyReadersOfASlowPeer: who has little to give gives it to a few at a time, and the others come back; all at once
// would each get too little, and give up.
func TestManyReadersOfASlowPeer(t *testing.T) {
	for rate, readers := range map[int64]int{32 << 10: 4, 512 << 10: 48} {
		t.Run(fmt.Sprint(rate>>10, " KiB a second"), func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				p := n.honest("p")
				p.rules.crowd = true
				p.throttle.Set(rate, rate)
				b := blobstest.Put(t, p.store, job, randomBytes(0, 1<<20))
				var group sync.WaitGroup
				for range readers {
					_, c := n.client(0)
					group.Go(func() {
						if err := c.Fetch(t.Context(), blobs.For(job), b, members(p)); err != nil {
							t.Error(err)
						}
					})
				}
				group.Wait()
			})
		})
	}
}

// TestPlace: of the six first choices at most four are off, so whatever the order, two that are there take it.
func TestPlace(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		self, c := n.client(0)
		var all []peer.Member
		for i := range 4 {
			all = append(all, members(n.honest(fmt.Sprint("here", i)), n.node(fmt.Sprint("off", i)))...)
		}
		for i := range all {
			all[i].Role, all[i].Class, all[i].Reachable = peer.Agent, peer.Office, true
		}
		b := blobstest.Put(t, self.store, job, content)
		receipts, err := c.Place(t.Context(), blobs.For(job), b, all)
		if err != nil || len(receipts) < 2 {
			t.Errorf("%d receipts, %v", len(receipts), err)
		}
		_, err = c.Place(t.Context(), blobs.For(job), b, nil)
		expectKind(t, err, jobs.Unavailable)
	})
}

func hang(s gridv1.Blobs_PutServer) (*gridv1.PutReply, error) {
	<-s.Context().Done()
	return nil, s.Context().Err()
}

// TestPlaceWhereMostHang: two of the first choices have gone just now, and nobody has heard that yet. The next have the blob
// after a moment, and whoever hung comes last with another.
func TestPlaceWhereMostHang(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		self, c := n.client(0)
		gone := []*node{n.fake("gone 1", &fake{put: hang}), n.fake("gone 2", &fake{put: hang})}
		all := office(append(gone, n.honest("a"), n.honest("b"), n.honest("c"))...)
		data := 0
		place := func() time.Duration {
			var b jobs.Blob
			for {
				data++
				b = blobstest.Put(t, self.store, job, fmt.Append(nil, data))
				if !slices.ContainsFunc(peer.Holders(b.Digest, all, len(all))[peer.Copies:], func(m peer.Member) bool { return m.ID == gone[0].ID || m.ID == gone[1].ID }) {
					break
				}
			}
			begun := time.Now()
			if receipts, err := c.Place(t.Context(), blobs.For(job), b, all); err != nil || len(receipts) < 2 {
				t.Errorf("%d receipts, %v", len(receipts), err)
			}
			return time.Since(begun)
		}
		if took := place(); took < blobs.NextAfter || took > blobs.NextAfter+blobs.MinGrace+time.Second {
			t.Errorf("it took %s", took)
		}
		if took := place(); took > time.Second {
			t.Errorf("the second took %s", took)
		}
	})
}

// TestPlaceManyBesideAHungPeer: who takes a blob and says nothing more is waited for once, and not for each of many blobs.
func TestPlaceManyBesideAHungPeer(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		self, c := n.client(0)
		hung := n.fake("hung", &fake{put: hang})
		all := office(hung, n.honest("a"), n.honest("b"), n.honest("c"))
		begun := time.Now()
		for i := range 20 {
			b := blobstest.Put(t, self.store, job, []byte{byte(i)})
			if receipts, err := c.Place(t.Context(), blobs.For(job), b, all); err != nil || len(receipts) < 2 {
				t.Fatalf("%d receipts, %v", len(receipts), err)
			}
		}
		if took := time.Since(begun); took > 2*blobs.MinGrace {
			t.Errorf("it took %s", took)
		}
	})
}

func expectReceipts(t *testing.T, receipts []record.Envelope, b jobs.Blob, from ...*node) {
	t.Helper()
	if len(receipts) != len(from) {
		t.Errorf("%d receipts, expected %d", len(receipts), len(from))
	}
	for _, p := range from {
		found := 0
		for _, e := range receipts {
			if blobs.CheckReceipt(e, record.Receipt{Holder: p.ID, Blob: b, Job: job}) == nil {
				found++
			}
		}
		if found != 1 {
			t.Errorf("%d receipts of %s", found, p.Address)
		}
	}
}

// Each of these answers a Put with something that is no receipt of its own for this blob and job.
func TestReplicateRefusesFalseReceipts(t *testing.T) {
	b := blobstest.BlobOf(content)
	other := blobstest.BlobOf([]byte("other"))
	for _, test := range []struct {
		name   string
		answer func(p, stranger *node) record.Envelope
	}{
		{"for another blob", func(p, _ *node) record.Envelope {
			return receipt(p, record.Receipt{Holder: p.ID, Blob: other, Job: job})
		}},
		{"for another size", func(p, _ *node) record.Envelope {
			return receipt(p, record.Receipt{Holder: p.ID, Blob: jobs.Blob{Digest: b.Digest, Size: 1}, Job: job})
		}},
		{"for another job", func(p, _ *node) record.Envelope {
			return receipt(p, record.Receipt{Holder: p.ID, Blob: b, Job: otherJob})
		}},
		{"of a stranger", func(_, stranger *node) record.Envelope {
			return receipt(stranger, record.Receipt{Holder: stranger.ID, Blob: b, Job: job})
		}},
		{"signed by a stranger", func(p, stranger *node) record.Envelope {
			return receipt(stranger, record.Receipt{Holder: p.ID, Blob: b, Job: job})
		}},
		{"of another type", func(p, _ *node) record.Envelope {
			r := record.Receipt{Holder: p.ID, Blob: b, Job: job}
			return record.Sign(record.TypeSeal, r.Encode(), p.key)
		}},
		{"not signed", func(p, _ *node) record.Envelope {
			e := receipt(p, record.Receipt{Holder: p.ID, Blob: b, Job: job})
			e.Signatures[0].Sig[0] ^= 1
			return e
		}},
		{"of nothing", func(p, _ *node) record.Envelope { return record.Sign(record.TypeReceipt, []byte("x"), p.key) }},
		{"absent", func(*node, *node) record.Envelope { return record.Envelope{} }},
	} {
		t.Run(test.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				self, c := n.client(0)
				liar := n.node("liar")
				n.fake("liar", &fake{put: func(s gridv1.Blobs_PutServer) (*gridv1.PutReply, error) {
					return &gridv1.PutReply{Receipt: test.answer(liar, n.node("stranger")).ToProto()}, drain(s)
				}})
				blobstest.Put(t, self.store, job, content)
				receipts, err := c.Replicate(t.Context(), blobs.For(job), b, members(liar, self), 2)
				expectKind(t, err, jobs.Unavailable)
				expectReceipts(t, receipts, b, self)
			})
		})
	}
}

func receipt(p *node, r record.Receipt) record.Envelope {
	return record.Sign(record.TypeReceipt, r.Encode(), p.key)
}

// A holder that stands still costs a short wait when the others suffice, and is given up when they do not.
func TestReplicateStalls(t *testing.T) {
	for _, test := range []struct {
		name string
		put  func(gridv1.Blobs_PutServer) (*gridv1.PutReply, error)
	}{
		{"reads nothing", hang},
		{"answers nothing", func(s gridv1.Blobs_PutServer) (*gridv1.PutReply, error) {
			if err := drain(s); err != nil {
				return nil, err
			}
			<-s.Context().Done()
			return nil, s.Context().Err()
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				self, c := n.client(0)
				slow, a := n.fake("slow", &fake{put: test.put}), n.honest("a")
				b := blobstest.Put(t, self.store, job, content)
				start := time.Now()
				receipts, err := c.Replicate(t.Context(), blobs.For(job), b, members(slow, a, self), 2)
				if err != nil {
					t.Error(err)
				}
				expectReceipts(t, receipts, b, a, self)
				if took := time.Since(start); took > blobs.MinGrace+time.Second {
					t.Errorf("two of two needed took %v", took)
				}
				start = time.Now()
				_, err = c.Replicate(t.Context(), blobs.For(job), b, members(slow, self), 2)
				expectKind(t, err, jobs.Unavailable)
				if took := time.Since(start); took > 3*blobs.MaxStall {
					t.Errorf("one of two needed took %v", took)
				}
			})
		})
	}
}

// gone is a connection to a peer that ends before a stream is open.
type gone struct{ grpc.ClientConnInterface }

func (gone) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, jobs.Errorf(jobs.Unavailable, "error reading from server: %w", io.EOF)
}

// TestSendToAPeerThatEnds holds that the end of a connection is not taken for the end of a stream.
func TestSendToAPeerThatEnds(t *testing.T) {
	data := []byte("data")
	b := jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}
	if _, err := new(blobs.Client).Send(t.Context(), blobs.Peer{Conn: gone{}}, jobs.JobID{1}, b, bytes.NewReader(data)); jobs.KindOf(err) != jobs.Unavailable {
		t.Errorf("sent to a peer that ends: %v", err)
	}
}
