package blobs_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// table returns CSV that shrinks to less than a fifth.
func table(seed uint64, size int) (text []byte) {
	for row, random := 0, rand.New(rand.NewPCG(seed, 0)); len(text) < size; row++ {
		text = fmt.Appendf(text, "2026-01-%02d,north branch,%d,%d,paid\n", 1+row/9000%28, random.IntN(1e9), random.IntN(9000))
	}
	return text[:size]
}

// limit gives a peer a network limit that does not depend on its owner.
func (p *node) limit(network int64) {
	p.throttle.Set(network, 1<<40)
	p.throttle.SetHighestNetworkLimit(network)
}

// directions are the two kinds of transfer between a client and a peer. Each moves new data, and checks that it has arrived.
var directions = map[string]func(t *testing.T, self, other *node, c *blobs.Client, data []byte){
	"download": func(t *testing.T, self, other *node, c *blobs.Client, data []byte) {
		t.Helper()
		b := blobstest.Put(t, other.store, job, data)
		if err := c.Fetch(t.Context(), blobs.For(job), b, members(other)); err != nil || !self.store.Has(b.Digest) {
			t.Errorf("the download failed: %v", err)
		}
	},
	"upload": func(t *testing.T, self, other *node, c *blobs.Client, data []byte) {
		t.Helper()
		b := blobstest.Put(t, self.store, job, data)
		if _, err := c.Replicate(t.Context(), blobs.For(job), b, members(other), 1); err != nil || !other.store.Has(b.Digest) {
			t.Errorf("the upload failed: %v", err)
		}
	},
}

func TestOnlySlowLinksAndLimitsGetCompression(t *testing.T) {
	const size, mib, unlimited = 8 << 20, 1 << 20, 1 << 40
	text := table(1, size)
	for name, test := range map[string]struct {
		data                 []byte
		link                 int
		ownLimit, otherLimit int64
		least, most          float64 // share of the data's size that crosses the link
	}{
		"a slow link":               {text, 5 * mib, unlimited, unlimited, 0.15, 0.33},
		"a very slow link":          {text, 8 << 10, unlimited, unlimited, 0.15, 0.33},
		"a fast link":               {text, 100 * mib, unlimited, unlimited, 1, 1.01},
		"the client has a limit":    {text, 100 * mib, 8 * mib, unlimited, 0.15, 0.33},
		"the other end has a limit": {text, 100 * mib, unlimited, 8 * mib, 0.15, 0.33},
		"both have a high limit":    {text, 100 * mib, 64 * mib, 64 * mib, 1, 1.01},
		"random bytes":              {randomBytes(1, size), 5 * mib, unlimited, unlimited, 1, 1.01},
	} {
		for direction, transfer := range directions {
			t.Run(name+"/"+direction, func(t *testing.T) {
				inBubble(t, func(t *testing.T, n *network) {
					other := n.honest("other")
					self, c := n.client(0)
					n.limitLink(test.link)
					self.limit(test.ownLimit)
					other.limit(test.otherLimit)
					transfer(t, self, other, c, test.data)
					if share := float64(n.bytes.Load()) / size; share < test.least || share > test.most {
						t.Errorf("%.3f of the size crossed the link", share)
					}
				})
			})
		}
	}
}

// On the faster link, each transfer is slow, but the link is not.
func TestTransfersToOnePeerShareTheDecision(t *testing.T) {
	const transfers, each, size = 4, 8, 500 << 10
	for link, wantCompressed := range map[int]bool{60 << 20: false, 2 << 20: true} {
		for direction, transfer := range directions {
			t.Run(fmt.Sprint(direction, "/", link), func(t *testing.T) {
				inBubble(t, func(t *testing.T, n *network) {
					other := n.honest("other")
					self, c := n.client(0)
					n.limitLink(link)
					var group sync.WaitGroup
					for i := range uint64(transfers) {
						group.Go(func() {
							for j := range uint64(each) {
								transfer(t, self, other, c, table(i*each+j, size))
							}
						})
					}
					group.Wait()
					if share := float64(n.bytes.Load()) / (transfers * each * size); wantCompressed && share > 0.36 || !wantCompressed && share < 0.95 {
						t.Errorf("%.3f of the size crossed the link", share)
					}
				})
			})
		}
	}
}

func TestCompressionEndsWhenTheLinkBecomesFast(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		other := n.honest("other")
		self, c := n.client(0)
		n.limitLink(100 << 10)
		directions["upload"](t, self, other, c, table(1, 4<<20))
		n.up.Store(nil)
		directions["upload"](t, self, other, c, table(2, 40<<20))
		before := n.bytes.Load()
		if directions["upload"](t, self, other, c, table(3, 1<<20)); n.bytes.Load()-before < 1<<20 {
			t.Errorf("1 MiB still takes %d bytes", n.bytes.Load()-before)
		}
	})
}

func TestLimitsCountNetworkBytes(t *testing.T) {
	const size, limit = 16 << 20, 64 << 10
	for name, data := range map[string][]byte{"text": table(1, size), "zeros": make([]byte, size)} {
		for direction, transfer := range directions {
			for _, limited := range []string{"client", "other"} {
				t.Run(name+"/"+direction+"/"+limited, func(t *testing.T) {
					inBubble(t, func(t *testing.T, n *network) {
						other := n.honest("other")
						self, c := n.client(0)
						map[string]*node{"client": self, "other": other}[limited].limit(limit)
						began := time.Now()
						transfer(t, self, other, c, data)
						// Zeros count an eighth of their size, which bounds the CPU time.
						// The limit lets one chunk through at once, and does not count the framing.
						want := float64(max(n.bytes.Load(), size/8)) / limit
						if took := time.Since(began).Seconds(); took < 0.93*want-blobs.ChunkSize/limit || took > 1.02*want {
							t.Errorf("%d bytes took %.0f s, expected %.0f s", n.bytes.Load(), took, want)
						}
					})
				})
			}
		}
	}
}

// Zeros pass at once. If that made the chunks large, one of random bytes would take longer than the stall rule allows.
func TestRandomBytesAfterZerosDoNotStall(t *testing.T) {
	for direction, transfer := range directions {
		t.Run(direction, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				other := n.honest("other")
				self, c := n.client(0)
				n.limitLink(8 << 10)
				self.limit(8 << 20)
				transfer(t, self, other, c, slices.Concat(make([]byte, 8<<20), randomBytes(1, 1<<20)))
				if n.bytes.Load() > 5<<20/4 {
					t.Errorf("%d bytes crossed the link", n.bytes.Load())
				}
			})
		})
	}
}

func TestAnOlderReaderGetsPlainBytes(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		p, data := n.honest("other"), table(1, 1<<20)
		p.limit(512 << 10)
		b := blobstest.Put(t, p.store, job, data)
		stream, err := n.raw(p).Get(t.Context(), &gridv1.GetRequest{Job: job[:], Digest: b.Digest[:]})
		var got []byte
		for err == nil {
			var reply *gridv1.GetReply
			reply, err = stream.Recv()
			got = append(got, reply.GetData()...)
		}
		if !errors.Is(err, io.EOF) || !bytes.Equal(got, data) {
			t.Errorf("got %d plain bytes: %v", len(got), err)
		}
	})
}

func TestAHolderGetsPlainBytesAfterItsDowngrade(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		data, isNew, plain := table(1, 1<<20), true, 0
		holder := n.fake("holder", &fake{put: func(s gridv1.Blobs_PutServer) (_ *gridv1.PutReply, err error) {
			if isNew {
				err = s.SendHeader(metadata.Pairs("idlegrid-compression", "COMPRESSION_ALWAYS"))
			}
			for plain = 0; err == nil; {
				var m *gridv1.PutRequest
				m, err = s.Recv()
				plain += len(m.GetData())
			}
			if !isNew {
				if err := s.SendHeader(nil); err != nil { // An older peer's header comes with its receipt.
					return nil, err
				}
			}
			return nil, jobs.Errorf(jobs.Denied, "the test needs no receipt")
		}})
		conn, err := n.Conn(holder.Address, holder.ID)
		if err != nil {
			t.Fatal(err)
		}
		self, c := n.client(0)
		self.limit(8 << 20)
		for i, want := range []struct {
			isNew       bool
			least, most int // plain bytes
			maxDuration time.Duration
		}{{true, 0, len(data) / 2, time.Second}, {true, 0, 0, time.Second}, {false, len(data), len(data), 3 * time.Second}, {false, len(data), len(data), time.Second}} {
			isNew = want.isNew
			began := time.Now()
			_, err := c.Send(t.Context(), blobs.Peer{Conn: conn, ID: holder.ID}, job, blobstest.BlobOf(data), bytes.NewReader(data))
			if expectKind(t, err, jobs.Denied); plain < want.least || plain > want.most || time.Since(began) > want.maxDuration {
				t.Errorf("upload %d had %d plain bytes, and took %v", i, plain, time.Since(began))
			}
			time.Sleep(time.Second)
		}
	})
}

func TestACompressedDownloadResumes(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		const size, first = 4 << 20, 3<<20 + 7
		data, good := table(1, size), n.honest("good")
		b := blobstest.Put(t, good.store, job, data)
		broken := n.fake("broken", &fake{get: func(s gridv1.Blobs_GetServer) error {
			return errors.Join(sendsAll(data[:first])(s), jobs.Errorf(jobs.Internal, "it breaks off"))
		}})
		self, c := n.client(0)
		self.limit(8 << 20)
		err := c.Fetch(t.Context(), blobs.For(job), b, members(broken, good))
		if rest := n.bytes.Load() - first; err != nil || !self.store.Has(b.Digest) || rest < 0 || rest > (size-first)/2 {
			t.Errorf("the rest took %d bytes: %v", rest, err)
		}
	})
}

func TestAMalformedChunkIsADamagedTransfer(t *testing.T) {
	for _, plainFirst := range []int{0, 100_000} {
		inBubble(t, func(t *testing.T, n *network) {
			good := n.honest("good")
			b := blobstest.Put(t, good.store, job, content)
			damaging := &fake{get: func(s gridv1.Blobs_GetServer) error {
				return errors.Join(sendsAll(content[:plainFirst])(s), s.Send(&gridv1.GetReply{Zstd: []byte("damaged")}))
			}}
			bad := n.fake("bad", damaging)
			self, c := n.client(0)
			expectKind(t, c.Fetch(t.Context(), blobs.For(job), b, members(bad)), jobs.Unavailable)
			if damaging.gets != 1 || c.Health.Strikes(bad.ID) != 1 || self.store.Has(b.Digest) {
				t.Errorf("the peer was asked %d times, and has %d strikes", damaging.gets, c.Health.Strikes(bad.ID))
			}
			if err := c.Fetch(t.Context(), blobs.For(job), b, members(bad, good)); err != nil {
				t.Error(err)
			}
			holder := n.honest("holder")
			_, err := put(t, n, holder, header(job, b), &gridv1.PutRequest{Data: content[:1+plainFirst]}, &gridv1.PutRequest{Zstd: []byte("damaged")})
			if expectKind(t, err, jobs.Corrupt); holder.store.Has(b.Digest) {
				t.Error("the blob was stored")
			}
		})
	}
}

func TestTextFromASlowSourceIsPassedOn(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		data, holder := table(1, 1<<20), n.honest("holder")
		source := n.fake("slow", &fake{get: func(s gridv1.Blobs_GetServer) error {
			for part := range slices.Chunk(data, 8<<10) {
				time.Sleep(time.Second)
				if err := s.Send(&gridv1.GetReply{Data: part}); err != nil {
					return err
				}
			}
			return nil
		}})
		holder.limit(8 << 20)
		_, c := n.client(0)
		if _, err := c.Pass(t.Context(), blobs.For(job), blobstest.BlobOf(data), members(source), holder.Member); err != nil {
			t.Error(err)
		}
	})
}

// The PC has no limit while its owner is away. Its low limit for a present owner still leads to compression, once it has made a
// transfer wait.
func TestAnswersDoNotShowTheOwnersPresence(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		pc := n.honest("pc")
		pc.limit(1 << 40)
		pc.throttle.Set(512<<10, 1<<40)
		stream, err := n.raw(pc).Put(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		err = stream.Send(header(job, blobstest.BlobOf(content)))
		answer, headerErr := stream.Header()
		if err := errors.Join(err, headerErr); err != nil || !slices.Equal(answer.Get("idlegrid-compression"), []string{"COMPRESSION_IF_SLOW"}) {
			t.Errorf("the PC answered %v: %v", answer, err)
		}
		self, c := n.client(0)
		if directions["download"](t, self, pc, c, table(1, 4<<20)); n.bytes.Load() > 2<<20 {
			t.Errorf("%d bytes crossed the link", n.bytes.Load())
		}
	})
}

func TestASmallReadIsTheSameAtEveryLimit(t *testing.T) {
	var replies [][]int
	for _, limit := range []int64{8 << 20, 512 << 10, 32 << 10} {
		inBubble(t, func(t *testing.T, n *network) {
			pc := n.honest("pc")
			pc.limit(8 << 20)
			pc.throttle.Set(limit, 1<<40)
			b := blobstest.Put(t, pc.store, job, table(1, 200<<10))
			request := &gridv1.GetRequest{Job: job[:], Digest: b.Digest[:], Compression: gridv1.Compression_COMPRESSION_IF_SLOW}
			stream, err := n.raw(pc).Get(t.Context(), request)
			var sizes []int
			for err == nil {
				var reply *gridv1.GetReply
				reply, err = stream.Recv()
				sizes = append(sizes, len(reply.GetData()), len(reply.GetZstd()))
			}
			if replies = append(replies, sizes); !errors.Is(err, io.EOF) || !slices.Equal(sizes, replies[0]) {
				t.Errorf("at %d bytes a second, the messages have %v bytes instead of %v: %v", limit, sizes, replies[0], err)
			}
		})
	}
}

// The connection breaks before the upload's request is written. A retry by gRPC would hold the stream's mutex while it reconnects, and
// the goroutine that waits for the header would then stop virtual time.
func TestAnUploadEndsIfItsConnectionBreaksAtOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		conn, err := grpc.NewClient("passthrough:///holder", grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
				time.Sleep(time.Second)
				ours, theirs := net.Pipe()
				go func() { // The peer reads the preface, sends its settings and hangs. The client reports any error.
					defer theirs.Close()
					for range 2 {
						_, _ = theirs.Read(make([]byte, 1024))
					}
					_, _ = theirs.Write([]byte{0, 0, 0, 4, 0, 0, 0, 0, 0})
					time.Sleep(3 * time.Second)
				}()
				return ours, nil
			}))
		if err != nil {
			t.Fatal(err)
		}
		defer time.Sleep(time.Minute)
		defer conn.Close()
		conn.Connect()
		time.Sleep(2 * time.Second)
		_, err = new(blobs.Client).Send(t.Context(), blobs.Peer{Conn: translated{conn}}, job, blobstest.BlobOf(content), bytes.NewReader(content))
		expectKind(t, err, jobs.Unavailable)
	})
}
