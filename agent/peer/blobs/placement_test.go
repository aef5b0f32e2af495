package blobs_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestSlowThirdReplicaContinuesInTheBackground(t *testing.T) {
	for name, test := range map[string]struct {
		after   func(*testing.T, *node, *blobs.Client)
		arrives bool
	}{
		"to its end":             {func(*testing.T, *node, *blobs.Client) {}, true},
		"until the client stops": {func(_ *testing.T, _ *node, c *blobs.Client) { c.Close() }, false},
		"until the job ends": {func(t *testing.T, self *node, _ *blobs.Client) {
			if err := blobs.Forget(self.store, job); err != nil {
				t.Error(err)
			}
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				self, c := n.client(0)
				a, z, slow := n.honest("a"), n.honest("z"), n.honest("slow")
				slow.throttle.Set(64<<10, 1<<40)
				b, began := blobstest.Put(t, self.store, job, randomBytes(0, 8<<20)), time.Now()
				receipts, err := c.Place(t.Context(), blobs.For(job), b, office(a, z, slow))
				if expectReceipts(t, receipts, b, a, z); err != nil || time.Since(began) > blobs.MinGrace+time.Second {
					t.Errorf("it took %s: %v", time.Since(began), err)
				}
				test.after(t, self, c)
				if time.Sleep(3 * time.Minute); slow.store.Has(b.Digest) != test.arrives {
					t.Errorf("the slow holder has the blob: %t", !test.arrives)
				}
			})
		})
	}
}

func TestPlaceWaitsForABusyHolderWithinALimit(t *testing.T) {
	for busyFor, holders := range map[time.Duration]int{4 * time.Minute: 2, time.Hour: 1} {
		inBubble(t, func(t *testing.T, n *network) {
			self, c := n.client(0)
			a, z, began := n.honest("a"), n.honest("z"), time.Now()
			z.rules.write, z.rules.until = jobs.Errorf(jobs.Exhausted, "too many transfers at once"), began.Add(busyFor)
			receipts, err := c.Place(t.Context(), blobs.For(job), blobstest.Put(t, self.store, job, content), office(a, z))
			if len(receipts) != holders || blobs.IsBusy(err) != (holders == 1) || time.Since(began) > 6*time.Minute {
				t.Errorf("busy for %s: %d receipts after %s: %v", busyFor, len(receipts), time.Since(began), err)
			}
		})
	}
}

// claimsProgress is a holder that takes no bytes, but reports just enough progress.
func claimsProgress() *fake {
	began := time.Now()
	return &fake{put: hang, progress: func() (*gridv1.PutProgressReply, error) {
		return &gridv1.PutProgressReply{Received: int64(time.Since(began).Seconds()) * 4096}, nil
	}}
}

func TestHoldersThatClaimProgressGetSubstitutes(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		self, c := n.client(0)
		b := blobstest.Put(t, self.store, job, randomBytes(0, 1<<20))
		ranked := peer.Holders(b.Digest, office(n.node("a"), n.node("b"), n.node("c"), n.node("d")), 4)
		n.fake(ranked[0].Address, claimsProgress())
		n.fake(ranked[1].Address, claimsProgress())
		third, substitute, began := n.honest(ranked[2].Address), n.honest(ranked[3].Address), time.Now()
		receipts, err := c.Place(t.Context(), blobs.For(job), b, ranked)
		if expectReceipts(t, receipts, b, third, substitute); err != nil || time.Since(began) > 90*time.Second {
			t.Errorf("it took %s: %v", time.Since(began), err)
		}
	})
}

func TestAReceiverCannotKeepAPutOpen(t *testing.T) {
	for name, test := range map[string]struct {
		receiver func() *fake
		within   time.Duration
	}{
		"with endless progress": {claimsProgress, 3 * time.Minute},
		"with answers alone": {func() *fake {
			return &fake{put: hang, progress: func() (*gridv1.PutProgressReply, error) { return &gridv1.PutProgressReply{}, nil }}
		}, blobs.MaxStall},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				self, c := n.client(0)
				b, began := blobstest.Put(t, self.store, job, randomBytes(0, 1<<20)), time.Now()
				_, err := c.Replicate(t.Context(), blobs.For(job), b, members(n.fake("liar", test.receiver())), 1)
				if expectKind(t, err, jobs.Unavailable); time.Since(began) > test.within {
					t.Errorf("it took %s", time.Since(began))
				}
			})
		})
	}
}

func TestProgressIsOnlyOfTheCallersOwnPut(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		p, b := n.honest("p"), blobstest.BlobOf(content)
		stream, err := n.raw(p).Put(t.Context())
		for _, m := range []*gridv1.PutRequest{header(job, b), {Data: content[:1000]}} {
			if err == nil {
				err = stream.Send(m)
			}
		}
		if synctest.Wait(); err != nil {
			t.Fatal(err)
		}
		for caller, want := range map[jobs.KeyID]int64{{1}: 1000, {2}: 0} {
			p.rules.caller = caller
			if reply, err := n.raw(p).Progress(t.Context(), &gridv1.PutProgressRequest{Digest: b.Digest[:]}); err != nil || reply.GetReceived() != want {
				t.Errorf("%s got %v, %v", caller.Short(), reply, err)
			}
		}
	})
}

func TestBackgroundReplicasDoNotDelayAFetch(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		self, c := n.client(0)
		a, z, slow := n.honest("a"), n.honest("z"), n.honest("slow")
		slow.throttle.Set(128<<10, 1<<40)
		for i := range 4 {
			if _, err := c.Place(t.Context(), blobs.For(job), blobstest.Put(t, self.store, job, randomBytes(byte(i), 8<<20)), office(a, z, slow)); err != nil {
				t.Fatal(err)
			}
		}
		b := blobstest.Put(t, a.store, job, content)
		began := time.Now()
		if err := c.Fetch(t.Context(), blobs.For(job), b, members(slow, a)); err != nil || time.Since(began) > 25*time.Second {
			t.Errorf("a small fetch took %s: %v", time.Since(began), err)
		}
	})
}

func TestManyTransfersShareTheLowestLimit(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		self, c := n.client(0)
		self.throttle.Set(32<<10, 1<<40)
		var group sync.WaitGroup
		var failed atomic.Int32
		for i := range 6 {
			p := n.honest(fmt.Sprint("p", i))
			for k := range 4 {
				group.Go(func() {
					data := randomBytes(byte(4*i+k), 512<<10)
					if i < 4 { // 16 slots download, and four packs go to two holders each.
						if err := c.Fetch(t.Context(), blobs.For(job), blobstest.Put(t, p.store, job, data), members(p)); err != nil {
							t.Error(err)
						}
					} else if _, err := c.Replicate(t.Context(), blobs.For(job), blobstest.Put(t, self.store, job, data), members(p), 1); err != nil {
						failed.Add(1)
					}
				})
			}
		}
		if group.Wait(); failed.Load() > 0 {
			t.Errorf("%d of 8 uploads were abandoned", failed.Load())
		}
	})
}
