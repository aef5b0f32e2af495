package blobs_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// namedDialer is a Dialer, and its connection, whose calls name the caller.
type namedDialer struct {
	network *network
	caller  jobs.KeyID
	conn    grpc.ClientConnInterface
}

func (d namedDialer) Conn(addr string, expect jobs.KeyID) (grpc.ClientConnInterface, error) {
	conn, err := d.network.Conn(addr, expect)
	return namedDialer{caller: d.caller, conn: conn}, err
}

func (d namedDialer) named(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "caller-bin", string(d.caller[:]))
}

func (d namedDialer) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	return d.conn.Invoke(d.named(ctx), method, args, reply, opts...)
}

func (d namedDialer) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	return d.conn.NewStream(d.named(ctx), desc, method, opts...)
}

// remoteHolder serves one blob to any number of readers, over a link that they share.
type remoteHolder struct {
	gridv1.UnimplementedBlobsServer
	data []byte
	link *rate.Limiter
	sent atomic.Int64
}

func (h *remoteHolder) Get(req *gridv1.GetRequest, stream gridv1.Blobs_GetServer) error {
	for part := range slices.Chunk(h.data[req.GetResume():], h.link.Burst()) {
		if err := h.link.WaitN(stream.Context(), len(part)); err != nil {
			return err
		}
		h.sent.Add(int64(len(part)))
		if err := stream.Send(&gridv1.GetReply{Data: part, Resumed: true}); err != nil {
			return err
		}
	}
	return nil
}

type branchPC struct {
	*node
	client *blobs.Client
	gossip *peer.Member
	frozen atomic.Bool
}

// startBranch starts PCs in one subnet. The first is the job's tracker.
func startBranch(t *testing.T, n *network, count int) (pcs []*branchPC) {
	var pool []peer.Member
	for i := range count {
		m := n.node(fmt.Sprintf("10.0.4.%d:1", i+1)).Member
		m.Role, m.Class, m.Reachable, m.Revision, m.Cores = peer.Agent, peer.Office, true, peer.Revision, 8
		pool = append(pool, m)
	}
	pool = peer.Rank(job[:], pool, count)
	for i, m := range pool {
		dir, err := blobs.OpenDir(t.TempDir(), 0)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { dir.Close() })
		pc := &branchPC{node: n.node(m.Address), gossip: &pool[i]}
		pc.client = blobs.NewClient(dir, namedDialer{network: n, caller: m.ID}, pc.key)
		pc.client.Throttle = &pc.throttle
		pc.client.Address, pc.client.Members = func() string { return m.Address }, func() []peer.Member { return slices.Clone(pool) }
		allow := func(ctx context.Context, _ string) (identity.Caller, error) {
			if pc.frozen.Load() {
				<-ctx.Done()
			}
			return identity.Caller{ID: jobs.KeyID([]byte(metadata.ValueFromIncomingContext(ctx, "caller-bin")[0])), Role: peer.Agent}, ctx.Err()
		}
		n.serve(m.Address, blobs.NewService(blobs.ServiceOptions{Store: dir, Policy: &pc.rules, Key: pc.key, Allow: allow, Throttle: &pc.throttle, Fetcher: pc.client}))
		pcs = append(pcs, pc)
	}
	return pcs
}

func TestSubnetWithoutAHolderSharesADownload(t *testing.T) {
	const large = blobs.LargeBlob
	for name, test := range map[string]struct {
		readers, size, linkRate int
		fault                   func(tracker, first *branchPC, cancelFirst func())
		copies                  float64
		within                  time.Duration
	}{
		"a small file":            {20, 256 << 10, 2 << 20, nil, 1, time.Second},
		"a large file":            {10, large, 2 << 20, nil, 1, 3 * time.Second},
		"a slow link":             {6, large, 32 << 10, nil, 2, 5 * time.Minute},
		"a small file, slow link": {6, 1 << 20, 12 << 10, nil, 2, 3 * time.Minute},
		"the tracker is frozen":   {4, large, 2 << 20, func(tracker, _ *branchPC, _ func()) { tracker.frozen.Store(true) }, 1, 5 * time.Second},
		"the first is frozen":     {4, large, 2 << 20, func(_, first *branchPC, _ func()) { first.frozen.Store(true) }, 2, 10 * time.Second},
		"the first gives up":      {4, large, 2 << 20, func(_, _ *branchPC, cancel func()) { time.AfterFunc(time.Second, cancel) }, 1.5, 5 * time.Second},
		"the first is limited":    {4, 2 * large, 2 << 20, func(_, first *branchPC, _ func()) { first.throttle.Set(32<<10, 1<<40) }, 2, 40 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				holder := &remoteHolder{data: randomBytes(1, test.size), link: rate.NewLimiter(rate.Limit(test.linkRate), 16<<10)}
				n.serve("10.0.0.1:1", holder)
				b, pcs := blobstest.BlobOf(holder.data), startBranch(t, n, 2+test.readers)
				fetch := func(ctx context.Context, pc *branchPC) {
					if err := pc.client.Fetch(ctx, blobs.Claim{Job: job, Kind: blobs.Cached}, b, members(n.node("10.0.0.1:1"))); err != nil && ctx.Err() == nil {
						t.Error(err)
					}
				}
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				if test.fault != nil {
					test.fault(pcs[0], pcs[1], cancel)
				}
				var first, others sync.WaitGroup
				began := time.Now()
				first.Go(func() { fetch(ctx, pcs[1]) })
				time.Sleep(time.Millisecond)
				for _, pc := range pcs[2:] {
					others.Go(func() { fetch(t.Context(), pc) })
				}
				others.Wait()
				took := time.Since(began)
				first.Wait()
				copies := float64(holder.sent.Load()) / float64(test.size)
				if t.Logf("%.2f copies in %s", copies, took); copies > test.copies*1.02 || took > test.within {
					t.Errorf("expected at most %g copies in %s", test.copies, test.within)
				}
			})
		})
	}
}

func (pc *branchPC) fetch(t *testing.T, b jobs.Blob, from ...*node) {
	if err := pc.client.Fetch(t.Context(), blobs.Claim{Job: job, Kind: blobs.Cached}, b, members(from...)); err != nil {
		t.Error(err)
	}
}

func TestPredecessorsWhoseOwnersHaveReturned(t *testing.T) {
	for gossipedCores, within := range map[int]time.Duration{0: time.Second, 8: 30 * time.Second} {
		inBubble(t, func(t *testing.T, n *network) {
			holder, pcs := n.honest("10.0.0.1:1"), startBranch(t, n, 3)
			b := blobstest.Put(t, holder.store, job, randomBytes(1, 3*blobs.LargeBlob))
			pcs[0].fetch(t, b, holder)
			pcs[1].fetch(t, b, holder)
			for _, pc := range pcs[:2] {
				pc.throttle.Set(32<<10, 1<<40)
				pc.gossip.Cores = gossipedCores
			}
			began := time.Now()
			if pcs[2].fetch(t, b, holder); time.Since(began) > within {
				t.Errorf("with %d cores in gossip, it took %s", gossipedCores, time.Since(began))
			}
		})
	}
}

func TestSubnetWaitsForAPredecessorWhoseSourceStalls(t *testing.T) {
	const half = blobs.LargeBlob / 2 // After an earlier stall, the predecessor would count as slow.
	inBubble(t, func(t *testing.T, n *network) {
		holder := &remoteHolder{data: randomBytes(1, blobs.LargeBlob), link: rate.NewLimiter(2<<20, 16<<10)}
		n.serve("10.0.0.1:1", holder)
		hangs := n.fake("10.0.0.2:1", &fake{get: sends(true, slices.Collect(slices.Chunk(holder.data[:half], blobs.ChunkSize))...)})
		var work sync.WaitGroup
		for _, pc := range startBranch(t, n, 5) {
			work.Go(func() { pc.fetch(t, blobstest.BlobOf(holder.data), hangs, n.node("10.0.0.1:1")) })
		}
		if work.Wait(); holder.sent.Load() > half {
			t.Errorf("%d bytes have crossed the link", holder.sent.Load())
		}
	})
}

func TestAnnounce(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		tracker, d := startBranch(t, n, 1)[0], jobs.Digest{1}
		announce := func(reader byte, job []byte) (ids []byte, err error) {
			conn, err := namedDialer{network: n, caller: jobs.KeyID{reader}}.Conn(tracker.Address, tracker.ID)
			if err != nil {
				t.Fatal(err)
			}
			reply, err := gridv1.NewBlobsClient(conn).Announce(t.Context(), &gridv1.AnnounceDownloadRequest{Job: job, Digest: d[:]})
			for _, id := range reply.GetPredecessors() {
				ids = append(ids, id[0])
			}
			return ids, err
		}
		expect := func(reader byte, job jobs.JobID, want ...byte) {
			t.Helper()
			if got, err := announce(reader, job[:]); err != nil || !slices.Equal(got, want) {
				t.Errorf("reader %d follows %v, expected %v: %v", reader, got, want, err)
			}
		}
		readers := []byte{1, 2, 3, 4, 5, 6, 7, 8, 9, 10}
		for i, reader := range readers {
			expect(reader, job, readers[max(0, i-8):i]...)
		}
		expect(2, job, 1)
		expect(2, otherJob)
		time.Sleep(16 * time.Minute)
		expect(2, job)
		_, err := announce(1, []byte("short"))
		expectKind(t, err, jobs.Invalid)
	})
}
