package recordfetch

import (
	"context"
	"crypto/ed25519"
	"io"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

const stallTimeout = time.Minute

var offers = sync.OnceValue(func() (list []records.WithChains) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	for i := range 1000 {
		list = append(list, records.WithChains{Record: records.Record{Envelope: record.Sign(record.TypeReport, []byte(strconv.Itoa(i)), key)}})
	}
	return list
})

type memorySink struct {
	mu      sync.Mutex
	ids     map[jobs.Digest]bool
	refuses jobs.Digest
}

func (s *memorySink) Has(id jobs.Digest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ids[id]
}

func (s *memorySink) Add(_ context.Context, list []records.WithChains, _ bool) (kept []jobs.Digest, refused []records.Refusal, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range list {
		if id := o.Envelope.ID(); id == s.refuses {
			refused = append(refused, records.Refusal{ID: id})
		} else {
			kept, s.ids[id] = append(kept, id), true
		}
	}
	return kept, refused, nil
}

// fakePeer has the first of the offers, and sends one record in each message.
type fakePeer struct {
	grpc.ClientConnInterface
	id        byte
	has       int
	perRecord time.Duration
	tooOld    bool              // It answers a listing with records.
	hangsAt   int               // after so many records; 0: never
	repeats   *gridv1.PullReply // is its endless answer
	listed    int
	sent      int
}

type fakeStream struct {
	grpc.ClientStream
	peer    *fakePeer
	done    <-chan struct{}
	replies []*gridv1.PullReply
}

func (p *fakePeer) NewStream(ctx context.Context, _ *grpc.StreamDesc, _ string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	return &fakeStream{peer: p, done: ctx.Done()}, nil
}

func (s *fakeStream) CloseSend() error { return nil }

func (s *fakeStream) SendMsg(m any) error {
	req, p := m.(*gridv1.PullRequest), s.peer
	lists := req.GetListing() != nil && !p.tooOld
	for _, o := range offers()[len(req.GetListing().GetCursor()):p.has] {
		id := o.Envelope.ID()
		if lists {
			s.replies = append(s.replies, &gridv1.PullReply{Ids: [][]byte{id[:]}})
		} else if len(req.GetIds()) == 0 || slices.ContainsFunc(req.GetIds(), func(raw []byte) bool { return jobs.Digest(raw) == id }) {
			s.replies = append(s.replies, &gridv1.PullReply{Records: []*gridv1.Record{records.RecordToProto(o)}})
		}
	}
	if lists && len(s.replies) > 0 {
		s.replies = append(s.replies, &gridv1.PullReply{Cursor: make([]byte, p.has)})
	}
	return nil
}

func (s *fakeStream) RecvMsg(m any) error {
	p, reply := s.peer, s.peer.repeats
	delay := time.Second
	if reply == nil {
		if len(s.replies) == 0 {
			return io.EOF
		}
		reply, s.replies = s.replies[0], s.replies[1:]
		delay = p.perRecord * time.Duration(len(reply.GetRecords()))
	}
	if p.hangsAt > 0 && p.sent == p.hangsAt {
		delay = time.Hour
	}
	select {
	case <-s.done:
		return context.Canceled
	case <-time.After(delay):
	}
	p.listed, p.sent = p.listed+len(reply.GetIds()), p.sent+len(reply.GetRecords())
	proto.Merge(m.(proto.Message), reply)
	return nil
}

type fixture struct {
	t       *testing.T
	sink    *memorySink
	fetcher *Fetcher
	query   Query
}

func run(t *testing.T, test func(*testing.T, *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		sink := &memorySink{ids: map[jobs.Digest]bool{}}
		test(t, &fixture{t: t, sink: sink, fetcher: New(sink, stallTimeout)})
	})
}

func (f *fixture) fetch(p *fakePeer) error {
	p.listed, p.sent = 0, 0
	return f.fetcher.Fetch(f.t.Context(), jobs.AgentID{p.id}, p, f.query)
}

func (f *fixture) expect(subject string, p *fakePeer, listed, sent int) {
	f.t.Helper()
	if err := f.fetch(p); err != nil || p.listed != listed || p.sent != sent {
		f.t.Errorf("%s: %d IDs and %d records, expected %d and %d: %v", subject, p.listed, p.sent, listed, sent, err)
	}
}

func TestOnlyNewRecordsAreFetched(t *testing.T) {
	run(t, func(_ *testing.T, f *fixture) {
		p := &fakePeer{has: 300}
		f.expect("at first", p, 300, 300)
		f.expect("nothing new", p, 0, 0)
		p.has++
		f.expect("one more", p, 1, 1)
		f.expect("another peer", &fakePeer{id: 1, has: 303}, 303, 2)
		f.query.Jobs = &gridv1.JobFilter{}
		f.expect("other jobs", p, 301, 0)
		f.query.Jobs = records.NameFilter("fit")
		f.expect("a search", p, 301, 0)
		f.expect("the same search", p, 301, 0)
		f.query = Query{}
		f.expect("all jobs after a selection of none", p, 301, 0)
	})
}

func TestRefusedRecordIsFetchedAgain(t *testing.T) {
	run(t, func(_ *testing.T, f *fixture) {
		p := &fakePeer{has: 3}
		f.sink.refuses = offers()[1].Envelope.ID()
		f.expect("refused twice", p, 3, 4)
		f.sink.refuses = jobs.Digest{}
		f.expect("accepted", p, 3, 1)
		f.expect("afterwards", p, 0, 0)
	})
}

func TestTooOldPeerDoesNotCountAsEmpty(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		if err := f.fetch(&fakePeer{has: 3, tooOld: true}); jobs.KindOf(err) != jobs.Unsupported {
			t.Errorf("got %v", err)
		}
	})
}

func TestFetchEndsOnlyWhenItStalls(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		p := &fakePeer{has: 1000, perRecord: stallTimeout / 2, hangsAt: 400}
		if err := f.fetch(p); jobs.KindOf(err) != jobs.Unavailable || len(f.sink.ids) != 400 {
			t.Errorf("%d records, %v", len(f.sink.ids), err)
		}
		p.hangsAt = 0
		f.expect("resumed", p, 1000, 600)
	})
}

func TestSimultaneousFetchesShareTheRecords(t *testing.T) {
	for _, hangsAt := range []int{0, 10} {
		run(t, func(t *testing.T, f *fixture) {
			other := &fakePeer{has: 1000, perRecord: time.Millisecond, hangsAt: hangsAt}
			healthy := &fakePeer{id: 1, has: 1000, perRecord: time.Millisecond}
			otherErr, start := make(chan error), time.Now()
			go func() { otherErr <- f.fetch(other) }()
			err := f.fetch(healthy)
			lacking := slices.ContainsFunc(offers(), func(o records.WithChains) bool { return !f.sink.Has(o.Envelope.ID()) })
			if took := time.Since(start); err != nil || lacking || took > 2*claimTimeout {
				t.Errorf("after %s: records are lacking: %t, %v", took, lacking, err)
			}
			if err := <-otherErr; (err != nil) != (hangsAt > 0) || other.sent == 0 || other.sent+healthy.sent != 1000 {
				t.Errorf("the peers sent %d and %d records: %v", other.sent, healthy.sent, err)
			}
		})
	}
}

func TestEndlessAnswersEnd(t *testing.T) {
	for name, reply := range map[string]*gridv1.PullReply{
		"empty":        {},
		"cursors":      {Cursor: []byte{1}},
		"a few IDs":    {Ids: [][]byte{make([]byte, 32)}},
		"many IDs":     {Ids: slices.Repeat([][]byte{make([]byte, 32)}, 100_000)},
		"malformed ID": {Ids: [][]byte{{1}}},
		"one record":   {Records: []*gridv1.Record{records.RecordToProto(offers()[0])}},
	} {
		run(t, func(t *testing.T, f *fixture) {
			p, start := &fakePeer{repeats: reply}, time.Now()
			if err := f.fetch(p); err == nil || time.Since(start) > 2*stallTimeout || p.listed > 2*maxListed {
				t.Errorf("%s: %v after %s and %d IDs", name, err, time.Since(start), p.listed)
			}
		})
	}
}
