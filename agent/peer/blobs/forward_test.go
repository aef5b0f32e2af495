package blobs_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// forwardPool is three servers in the order of their choice for one blob, and a coordinator that has it.
type forwardPool struct {
	client  *blobs.Client
	blob    jobs.Blob
	nodes   []*node
	members []peer.Member
	sources sync.Map     // of the fetches, by holder
	fetches atomic.Int32 // that have succeeded
}

// newForwardPool starts the holders. Those with a fake use it instead of a real service.
func newForwardPool(t *testing.T, n *network, size int, fakes map[int]*fake) *forwardPool {
	self, client := n.client(0)
	p := &forwardPool{client: client, blob: blobstest.Put(t, self.store, job, randomBytes(0, size))}
	byID := map[jobs.AgentID]*node{}
	for _, name := range []string{"a", "b", "c"} {
		holder := n.node(name)
		holder.Role, holder.Class, holder.Reachable = peer.Agent, peer.AlwaysOn, true
		p.members, byID[holder.ID] = append(p.members, holder.Member), holder
	}
	p.members = peer.Holders(p.blob.Digest, p.members, peer.Copies)
	for i, m := range p.members {
		holder := byID[m.ID]
		if p.nodes = append(p.nodes, holder); fakes[i] != nil {
			n.serve(m.Address, fakes[i])
			continue
		}
		holder.store = blobstest.NewStore(n.t, 0)
		own := blobs.NewClient(holder.store, n, holder.key)
		own.Throttle = &holder.throttle
		n.serve(m.Address, blobs.NewService(blobs.ServiceOptions{
			Store: holder.store, Policy: &holder.rules, Key: holder.key, Throttle: &holder.throttle, Fetcher: own,
			Allow: func(context.Context, string) (identity.Caller, error) {
				return identity.Caller{ID: self.ID, Role: peer.Coordinator}, nil
			},
			Fetch: func(ctx context.Context, c blobs.Claim, b jobs.Blob, source jobs.AgentID) error {
				err := own.Fetch(ctx, c, b, members(byID[source]))
				if err == nil {
					p.fetches.Add(1)
					p.sources.Store(holder.ID, source)
				}
				return err
			},
		}))
	}
	return p
}

// forward checks that the holders at some positions get the blob, and how many of them fetch it from another.
func (p *forwardPool) forward(t *testing.T, o blobs.Forwarding, fetches int32, holders ...int) (took time.Duration) {
	t.Helper()
	began := time.Now()
	receipts, err := p.client.Forward(t.Context(), job, p.blob, p.members, o)
	if err != nil || p.fetches.Load() != fetches {
		t.Errorf("%d holders fetched the blob, expected %d: %v", p.fetches.Load(), fetches, err)
	}
	var want []*node
	for _, i := range holders {
		if want = append(want, p.nodes[i]); !p.nodes[i].store.Holds(job, p.blob.Digest) {
			t.Errorf("holder %d lacks the blob", i)
		}
	}
	expectReceipts(t, receipts, p.blob, want...)
	return time.Since(began)
}

// usePCs makes the holders idle PCs in the coordinator's subnet. An always-on agent that takes no blobs keeps them in a chain.
func (p *forwardPool) usePCs(n *network) {
	p.client.Address = func() string { return "coordinator" }
	for i := range p.members {
		p.members[i].Class, p.members[i].Cores = peer.Office, 1
	}
	server := office(n.node("server"))[0]
	server.Class = peer.AlwaysOn
	p.members = append(p.members, server)
	p.client.Health.FailedToStore(server.ID)
}

const forwardedSize = 1 << 20

func TestForwardSendsABlobOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		p := newForwardPool(t, n, forwardedSize, nil)
		p.nodes[2].throttle.Set(512<<10, 1<<40)
		began, sentAfter := time.Now(), time.Duration(-1)
		took := p.forward(t, blobs.Forwarding{Sent: func() { sentAfter = time.Since(began) }}, 2, 0, 1, 2)
		for i, holder := range p.nodes[1:] {
			if source, _ := p.sources.Load(holder.ID); source != p.nodes[i].ID {
				t.Errorf("holder %d did not fetch from the one before it", i+1)
			}
		}
		if sentAfter != 0 || took < time.Second {
			t.Errorf("the link was free after %s of %s", sentAfter, took)
		}
	})
}

func TestForwardWaitsForPCsInUse(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		p := newForwardPool(t, n, 3*forwardedSize, nil)
		for i := 1; i < peer.Copies; i++ {
			p.members[i].Class = peer.Office
			p.nodes[i].throttle.Set(96<<10, 1<<40) // Their downloads take longer than a silent Put may.
		}
		p.forward(t, blobs.Forwarding{}, 2, 0, 1, 2)
	})
}

// Each holder has one place, which a forwarded Put must leave to the next holder's download.
func TestForwardAtTheLowestLimit(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		p := newForwardPool(t, n, 4*forwardedSize, nil)
		for _, holder := range p.nodes {
			holder.throttle.Set(32<<10, 1<<40)
		}
		blobstest.Put(t, p.nodes[0].store, job, randomBytes(0, int(p.blob.Size)))
		small := blobstest.Put(t, p.nodes[1].store, job, []byte("small"))
		time.AfterFunc(10*time.Second, func() {
			if _, err := get(t, n, p.nodes[1], job, small.Digest); err != nil {
				t.Errorf("a download from a holder that is fetching: %v", err)
			}
		})
		p.members = p.members[:2]
		p.forward(t, blobs.Forwarding{Source: p.nodes[0].ID}, 2, 0, 1)
	})
}

func TestForwardPastAHungSecondHolder(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		p := newForwardPool(t, n, forwardedSize, map[int]*fake{1: {put: hang}})
		if took := p.forward(t, blobs.Forwarding{}, 1, 0, 2); took > time.Minute {
			t.Errorf("it took %s", took)
		}
	})
}

func TestForwardKeepsItsPace(t *testing.T) {
	const size, fast, slow = 20 << 20, 8 << 20, 256 << 10
	for name, c := range map[string]struct {
		rates    [3]int64
		isSource bool          // the first holder has the blob already
		third    time.Duration // by when the last holder has it
		receipts int
	}{
		"a slow first holder":  {[3]int64{slow, fast, fast}, false, 35 * time.Second, 2},
		"a slow second holder": {[3]int64{fast, slow, fast}, false, time.Minute, 2},     // All fetch as one caller here, so the source refuses the third.
		"a slow source":        {[3]int64{slow, fast, fast}, true, 85 * time.Second, 2}, // The overdue holder finishes in the background.
		"a slower last hop":    {[3]int64{fast, fast, 6 << 20}, true, 10 * time.Second, 3},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				p, o := newForwardPool(t, n, size, nil), blobs.Forwarding{}
				p.usePCs(n)
				for i, holder := range p.nodes {
					holder.throttle.Set(c.rates[i], 1<<40)
				}
				if c.isSource {
					blobstest.Put(t, p.nodes[0].store, job, randomBytes(0, size))
					o.Source = p.nodes[0].ID
				}
				began := time.Now()
				var check sync.WaitGroup
				check.Go(func() {
					if time.Sleep(c.third); !p.nodes[2].store.Has(p.blob.Digest) {
						t.Errorf("the last holder lacks the blob after %s", time.Since(began))
					}
				})
				if receipts, err := p.client.Forward(t.Context(), job, p.blob, p.members, o); err != nil || len(receipts) < c.receipts {
					t.Errorf("%d receipts, %v", len(receipts), err)
				}
				check.Wait()
			})
		})
	}
}

func TestForwardGivesUpOnTwoHungHolders(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		p, began := newForwardPool(t, n, 20<<20, map[int]*fake{1: {put: hang}, 2: {put: hang}}), time.Now()
		_, err := p.client.Forward(t.Context(), job, p.blob, p.members, blobs.Forwarding{})
		if expectKind(t, err, jobs.Unavailable); time.Since(began) > 90*time.Second {
			t.Errorf("it took %s", time.Since(began))
		}
	})
}

func TestForwardSendsDirectly(t *testing.T) {
	for name, c := range map[string]struct {
		size    int
		change  func(*peer.Member)
		fetches int32
	}{
		"a small blob":      {100, func(*peer.Member) {}, 0},
		"to PCs in use":     {forwardedSize, func(m *peer.Member) { m.Class = peer.Office }, 0},
		"to a few idle PCs": {forwardedSize, func(m *peer.Member) { m.Class, m.Cores = peer.Office, 1 }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				p := newForwardPool(t, n, c.size, nil)
				for i := range p.members {
					c.change(&p.members[i])
				}
				p.forward(t, blobs.Forwarding{}, c.fetches, 0, 1, 2)
			})
		})
	}
}

func TestUrgentBlobEntersAnotherSubnetTwice(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		p := newForwardPool(t, n, forwardedSize, nil)
		p.usePCs(n)
		p.client.Address = func() string { return "10.0.1.1:1" }
		p.forward(t, blobs.Forwarding{Urgent: true}, 1, 0, 1, 2)
	})
}

func TestForwardPastAHungFirstHolder(t *testing.T) {
	for _, size := range []int{100 << 10, 16 << 20} { // The first fits into the connection's buffers.
		inBubble(t, func(t *testing.T, n *network) {
			p := newForwardPool(t, n, size, map[int]*fake{0: {put: hang}})
			if took := p.forward(t, blobs.Forwarding{}, 1, 1, 2); took > 4*blobs.NextAfter+time.Second {
				t.Errorf("%d bytes took %s", size, took)
			}
		})
	}
}

func TestForwardFromASource(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		p := newForwardPool(t, n, forwardedSize, nil)
		time.AfterFunc(100*time.Millisecond, func() { blobstest.Put(t, p.nodes[1].store, job, randomBytes(0, forwardedSize)) })
		p.forward(t, blobs.Forwarding{Source: p.nodes[1].ID}, 3, 0, 1, 2)
	})
}

func TestForwardFromASourceWithWrongBytes(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		wrong := slices.Repeat([][]byte{slices.Repeat([]byte{1}, forwardedSize/4)}, 4)
		p := newForwardPool(t, n, forwardedSize, map[int]*fake{2: {put: hang, get: sends(false, wrong...)}})
		p.forward(t, blobs.Forwarding{Source: p.nodes[2].ID}, 1, 0, 1)
	})
}

func TestOnlyTheCoordinatorNamesASource(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		request := header(job, jobs.Blob{Digest: jobs.DigestOf(nil)})
		request.Header.Source = job[:]
		_, err := put(t, n, n.honest("a"), request)
		expectKind(t, err, jobs.Denied)
	})
}

func TestAnAgentWithRoomKeepsAReplicaOfItsPack(t *testing.T) {
	for quota, keeps := range map[int64]bool{100: true, 7: false} {
		inBubble(t, func(t *testing.T, n *network) {
			self, c := n.client(quota)
			nodes := []*node{self, n.honest("a"), n.honest("b"), n.honest("c")}
			all, data := office(nodes...), []byte("pack0")
			isSelf := func(m peer.Member) bool { return m.ID == self.ID }
			for slices.ContainsFunc(peer.Holders(jobs.DigestOf(data), all, peer.Copies), isSelf) {
				data[4]++
			}
			b := blobstest.Put(t, self.store, job, data)
			receipts, err := c.Place(t.Context(), blobs.Claim{Job: job, Kind: blobs.Pack}, b, all)
			others := slices.DeleteFunc(slices.Clone(nodes[1:]), func(p *node) bool { return !p.store.Has(b.Digest) })
			if keeps {
				others = append(others, self)
			}
			if expectReceipts(t, receipts, b, others...); err != nil || len(others) != peer.Copies {
				t.Errorf("a quota of %d: %d replicas, %v", quota, len(others), err)
			}
		})
	}
}

func TestForwardPastASlowFirstHolder(t *testing.T) {
	slowLink := func() *fake { // It takes 64 KiB/s, has no limit of its own, and reports the truth.
		var got atomic.Int64
		return &fake{put: func(s gridv1.Blobs_PutServer) (*gridv1.PutReply, error) {
			for {
				m, err := s.Recv()
				if err != nil {
					return nil, err
				}
				select {
				case <-time.After(time.Duration(len(m.GetData())) * time.Second / (64 << 10)):
				case <-s.Context().Done():
				}
				got.Add(int64(len(m.GetData())))
			}
		}, progress: func() (*gridv1.PutProgressReply, error) { return &gridv1.PutProgressReply{Received: got.Load()}, nil }}
	}
	for name, first := range map[string]func() *fake{"slow link": slowLink, "claims progress": claimsProgress} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				p := newForwardPool(t, n, 16<<20, map[int]*fake{0: first()})
				p.usePCs(n)
				began := time.Now()
				if _, err := p.client.Forward(t.Context(), job, p.blob, p.members, blobs.Forwarding{}); err != nil || time.Since(began) > time.Minute {
					t.Errorf("two fast holders had it after %s: %v", time.Since(began), err)
				}
			})
		})
	}
}

func TestForwardWaitsForASlowGateway(t *testing.T) {
	for name, change := range map[string]func(*forwardPool){
		"PCs in another subnet": func(p *forwardPool) { p.client.Address = func() string { return "10.0.1.1:1" } },
		"an always-on agent":    func(p *forwardPool) { p.members[0].Class = peer.AlwaysOn },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				p := newForwardPool(t, n, forwardedSize, nil)
				p.usePCs(n)
				change(p)
				p.client.Throttle.Set(32<<10, 1<<40)
				p.forward(t, blobs.Forwarding{}, 2, 0, 1, 2)
			})
		})
	}
}

func TestForwardFromASlowSourceThatCannotResume(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		const size = 32 << 20
		older := &fake{put: hang, get: func(s gridv1.Blobs_GetServer) error {
			for data := range slices.Chunk(randomBytes(0, size), blobs.ChunkSize) {
				select {
				case <-time.After(4 * time.Second):
				case <-s.Context().Done():
					return nil
				}
				if err := s.Send(&gridv1.GetReply{Data: data}); err != nil {
					return err
				}
			}
			return nil
		}}
		p := newForwardPool(t, n, size, map[int]*fake{2: older})
		began := time.Now()
		_, err := p.client.Forward(t.Context(), job, p.blob, p.members[:1], blobs.Forwarding{Source: p.members[2].ID})
		if err != nil || p.fetches.Load() != 1 {
			t.Errorf("the fetch was abandoned after %s, and %.2f copies travelled: %v", time.Since(began), float64(n.bytes.Load())/size, err)
		}
	})
}
