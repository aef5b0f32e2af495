package blobs_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func randomBytes(seed byte, size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(data) // It never fails.
	return data
}

// sendsAll is the Get of a peer that cannot resume.
func sendsAll(data []byte) func(gridv1.Blobs_GetServer) error {
	return sends(false, slices.Collect(slices.Chunk(data, blobs.ChunkSize))...)
}

func breaksOffAfter(data []byte) func(gridv1.Blobs_GetServer) error {
	return func(s gridv1.Blobs_GetServer) error {
		return errors.Join(sendsAll(data)(s), jobs.Errorf(jobs.Internal, "disk"))
	}
}

func TestDownloadResumes(t *testing.T) {
	const size = 2 << 20
	data, wrong := randomBytes(1, size), randomBytes(2, size)
	for name, test := range map[string]struct {
		first, second func(gridv1.Blobs_GetServer) error // nil: an honest peer
		copies        float64                            // that cross the network
	}{
		"after a failure":       {breaksOffAfter(data[:size/2]), nil, 1},
		"after a stall":         {sends(true, data[:size/2]), nil, 1},
		"at an older peer":      {breaksOffAfter(data[:size/2]), sendsAll(data), 1.5},
		"after the last byte":   {breaksOffAfter(data), nil, 1},
		"after wrong bytes":     {breaksOffAfter(wrong[:size/2]), nil, 2},
		"after admitted damage": {breaksOffAfter(wrong), nil, 2},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				first, second := n.fake("first", &fake{get: test.first}), n.honest("second")
				b := blobstest.Put(t, second.store, job, data)
				if test.second != nil {
					second = n.fake("older", &fake{get: test.second})
				}
				_, c := n.client(0)
				var got bytes.Buffer
				for i := range blobs.MaxStrikes + 1 { // The honest peer must not be blamed.
					err := c.FetchTo(t.Context(), job, b, members(first, second), func() (io.Writer, error) { got.Reset(); return &got, nil })
					if err != nil || !bytes.Equal(got.Bytes(), data) {
						t.Fatalf("got %d bytes: %v", got.Len(), err)
					}
					if copies := float64(n.bytes.Load()) / size; i == 0 && (copies < test.copies || copies > test.copies+0.05) {
						t.Errorf("%.2f copies crossed the network, expected %.1f", copies, test.copies)
					}
					time.Sleep(2 * time.Minute) // Both peers are asked in their order again.
				}
			})
		})
	}
}

func TestDownloadEndsIfAllPeersBreakOff(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		data := randomBytes(1, 1<<20)
		a, z := n.fake("a", &fake{get: breaksOffAfter(data[:1<<18])}), n.fake("z", &fake{get: breaksOffAfter(randomBytes(2, 1<<20))})
		_, c := n.client(0)
		began := time.Now()
		if expectKind(t, c.Fetch(t.Context(), blobs.For(job), blobstest.BlobOf(data), members(a, z)), jobs.Unavailable); time.Since(began) > time.Minute {
			t.Errorf("it took %s", time.Since(began))
		}
	})
}

func TestResumeOutsideTheBlobIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		p := n.honest("p")
		b := blobstest.Put(t, p.store, job, content)
		for _, resume := range []int64{-1, b.Size, b.Size + 1} {
			stream, err := n.raw(p).Get(t.Context(), &gridv1.GetRequest{Job: job[:], Digest: b.Digest[:], Resume: resume})
			if err == nil {
				_, err = stream.Recv()
			}
			expectKind(t, err, jobs.Invalid)
		}
	})
}

func TestDownloadWaitsForABusyPeerInItsSubnet(t *testing.T) {
	for busyFor, leavesSubnet := range map[time.Duration]bool{20 * time.Second: false, time.Hour: true} {
		inBubble(t, func(t *testing.T, n *network) {
			began := time.Now()
			near := n.fake("10.0.1.2:1", &fake{get: func(s gridv1.Blobs_GetServer) error {
				if time.Since(began) < busyFor {
					return jobs.Errorf(jobs.Exhausted, "busy")
				}
				return sendsAll(content)(s)
			}})
			near.Cores = 1 // It is not in use.
			far := &fake{get: sendsAll(content)}
			_, c := n.client(0)
			c.Address = func() string { return "10.0.1.1:1" }
			err := c.Fetch(t.Context(), blobs.For(job), blobstest.BlobOf(content), members(near, n.fake("10.0.2.1:1", far)))
			if err != nil || (far.gets > 0) != leavesSubnet || time.Since(began) > 70*time.Second {
				t.Errorf("busy for %s: it took %s and asked the far peer %d times: %v", busyFor, time.Since(began), far.gets, err)
			}
		})
	}
}

// Four transfers at once share the lowest limit or a link that is as slow, so each moves 8 KiB a second. No byte travels twice.
func TestSlowTransfersFinish(t *testing.T) {
	const size, rate, transfers = 2 << 20, 32 << 10, 4
	for name, slowDown := range map[string]func(n *network, self, other *node){
		"this peer's limit":      func(_ *network, self, _ *node) { self.throttle.Set(rate, 1<<40) },
		"the other peer's limit": func(_ *network, _, other *node) { other.throttle.Set(rate, 1<<40) },
		"the link":               func(n *network, _, _ *node) { n.limitLink(rate) },
		"a limit that falls": func(_ *network, _, other *node) {
			other.throttle.Set(1<<20, 1<<40)
			time.AfterFunc(time.Second, func() { other.throttle.Set(rate, 1<<40) })
		},
	} {
		for _, direction := range []string{"upload", "download"} {
			t.Run(name+"/"+direction, func(t *testing.T) {
				inBubble(t, func(t *testing.T, n *network) {
					self, c := n.client(0)
					other := n.honest("other")
					slowDown(n, self, other)
					ctx, cancel := blobs.WithStallTimeout(t.Context(), 10*time.Minute)
					defer cancel()
					began := time.Now()
					var group sync.WaitGroup
					for i := range transfers {
						group.Go(func() {
							var err error
							if data := randomBytes(byte(i), size); direction == "upload" {
								_, err = c.Replicate(ctx, blobs.For(job), blobstest.Put(t, self.store, job, data), members(other), 1)
							} else {
								err = c.Fetch(ctx, blobs.For(job), blobstest.Put(t, other.store, job, data), members(other))
							}
							if err != nil {
								t.Error(err)
							}
						})
					}
					group.Wait()
					if ideal := transfers * size / rate * time.Second; time.Since(began) > ideal*5/4 {
						t.Errorf("it took %s, and ideally %s", time.Since(began), ideal)
					}
				})
			})
		}
	}
}

// Each transfer gets 8 KiB a second, the least that networks.md promises to work.
func TestTransfersOnTheSlowestLink(t *testing.T) {
	for _, transfers := range []int{1, 8} {
		inBubble(t, func(t *testing.T, n *network) {
			self, c := n.client(0)
			n.limitLink(transfers * 8 << 10)
			var group sync.WaitGroup
			for i := range transfers {
				p := n.honest(fmt.Sprint("p", i))
				up, down := blobstest.Put(t, self.store, job, randomBytes(0, 1<<20)), blobstest.Put(t, p.store, job, randomBytes(byte(1+i), 1<<20))
				group.Go(func() {
					_, err := c.Replicate(t.Context(), blobs.For(job), up, members(p), 1)
					if err := errors.Join(err, c.Fetch(t.Context(), blobs.For(job), down, members(p))); err != nil {
						t.Errorf("%d transfers: %v", transfers, err)
					}
				})
			}
			group.Wait()
		})
	}
}

func TestStallTimeout(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		self, c := n.client(0)
		p := n.honest("p")
		self.throttle.Set(32<<10, 1<<40)
		ctx, cancel := blobs.WithStallTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := c.Fetch(ctx, blobs.For(job), blobstest.Put(t, p.store, job, randomBytes(0, 2<<20)), members(p)); err != nil {
			t.Errorf("a download of a minute: %v", err)
		}
		began := time.Now()
		err := c.Fetch(ctx, blobs.For(job), blobstest.BlobOf(content), members(n.fake("hung", &fake{get: sends(true)})))
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != 10*time.Second {
			t.Errorf("a hung download ended after %s: %v", time.Since(began), err)
		}
	})
}

func TestSlowSourceIsLeftAlthoughItReconnects(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		data, offset := randomBytes(1, 8<<20), 0
		bad := n.fake("bad", &fake{get: func(s gridv1.Blobs_GetServer) error {
			time.Sleep(9 * time.Second)
			from := offset
			offset += 32 << 10
			return cmp.Or(s.Send(&gridv1.GetReply{Data: data[from:offset], Resumed: from > 0}), jobs.Errorf(jobs.Unavailable, "again"))
		}})
		good := n.honest("good")
		b := blobstest.Put(t, good.store, job, data)
		_, c := n.client(0)
		began := time.Now()
		if err := c.Fetch(t.Context(), blobs.For(job), b, members(bad, good)); err != nil || time.Since(began) > time.Minute {
			t.Errorf("it took %s: %v", time.Since(began), err)
		}
	})
}

func TestResumedSourceFindsItsDamage(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		p := n.honest("p")
		p.throttle.Set(64<<10, 1<<40)
		b, other := blobstest.Put(t, p.store, job, randomBytes(1, 16<<20)), blobstest.Put(t, p.store, job, content)
		flip(t, p.store, b.Digest)
		_, c := n.client(0)
		for range blobs.MaxStrikes {
			if c.Fetch(t.Context(), blobs.For(job), b, members(p)) == nil {
				t.Error("damaged bytes were accepted")
			}
		}
		if p.store.Has(b.Digest) {
			t.Error("the holder has not noticed the damage")
		}
		if err := c.Fetch(t.Context(), blobs.For(job), other, members(p)); err != nil {
			t.Errorf("an intact blob: %v", err)
		}
	})
}

// The relay breaks off because its own source sent wrong bytes. Then it has the right ones.
func TestRelayIsNotBlamedForItsSource(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		data, calls := randomBytes(1, 1<<20), 0
		relay := n.fake("relay", &fake{get: func(s gridv1.Blobs_GetServer) error {
			if calls++; calls%3 == 1 {
				return cmp.Or(sendsAll(randomBytes(2, 1<<19))(s), jobs.Errorf(jobs.Unavailable, "its own download has failed"))
			}
			return sendsAll(data)(s)
		}})
		_, c := n.client(0)
		for i := range blobs.MaxStrikes + 1 {
			if err := c.FetchTo(t.Context(), job, blobstest.BlobOf(data), members(relay), func() (io.Writer, error) { return io.Discard, nil }); err != nil {
				t.Errorf("fetch %d: %v", i, err)
			}
		}
	})
}

func TestSlowRangesFinish(t *testing.T) {
	for _, size := range []int{256 << 10, 1 << 20, 4 << 20} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				self, c := n.client(0)
				p := n.honest("p")
				self.throttle.Set(32<<10, 1<<40)
				var group sync.WaitGroup
				for i := range 4 {
					group.Go(func() {
						data := randomBytes(byte(i), size+1)
						r := blobs.Range{Within: blobstest.Put(t, p.store, job, data).Digest, Offset: 1, Content: blobstest.BlobOf(data[1:])}
						_, err := c.CopyRange(t.Context(), job, r, func() []peer.Member { return members(p) }, func() (io.Writer, error) { return io.Discard, nil })
						if err != nil {
							t.Error(err)
						}
					})
				}
				group.Wait()
			})
		})
	}
}

// heapAtEnd is a destination that measures the live heap when its last byte arrives.
type heapAtEnd struct{ left, heap int64 }

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func (h *heapAtEnd) Write(p []byte) (int, error) {
	if h.left -= int64(len(p)); h.left == 0 {
		h.heap = liveHeap()
	}
	return len(p), nil
}

func TestBrokenStreamsKeepNoBuffers(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		const size, piece = 16 << 20, 32 << 10 // A buffer for each stream would take 128 MiB.
		offset := 0
		flaky := n.fake("flaky", &fake{get: func(s gridv1.Blobs_GetServer) error {
			offset += piece
			return cmp.Or(s.Send(&gridv1.GetReply{Data: make([]byte, piece), Resumed: offset > piece}), jobs.Errorf(jobs.Unavailable, "again"))
		}})
		_, c := n.client(0)
		b, to, before := blobstest.BlobOf(make([]byte, size)), &heapAtEnd{left: size}, liveHeap()
		err := c.FetchTo(t.Context(), job, b, members(flaky), func() (io.Writer, error) { return to, nil })
		if err != nil || to.heap-before > 32<<20 {
			t.Errorf("the heap grew by %d MiB: %v", (to.heap-before)>>20, err)
		}
	})
}

func TestBusyHolderIsPreferredToADrainingOne(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		data, began := randomBytes(1, 1000), time.Now()
		busy := n.fake("busy", &fake{get: func(s gridv1.Blobs_GetServer) error {
			if time.Since(began) < 10*time.Second {
				return jobs.Errorf(jobs.Exhausted, "try again")
			}
			return sendsAll(data)(s)
		}})
		metered := &fake{get: sendsAll(data)}
		from := members(busy, n.fake("metered", metered))
		from[1].Draining = true
		_, c := n.client(0)
		if err := c.Fetch(t.Context(), blobs.For(job), blobstest.BlobOf(data), from); err != nil || metered.gets > 0 {
			t.Errorf("%d requests to the draining holder: %v", metered.gets, err)
		}
	})
}
