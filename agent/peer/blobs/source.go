package blobs

import (
	"cmp"
	"context"
	"io"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// fairRate, in bytes a second, is an eighth of an idle PC's default limit. Below it, a faster peer is worth looking for.
	fairRate = 1 << 20
	// judgeEvery is how long a reader waits for a source before it compares the speed with fairRate.
	judgeEvery = 10 * time.Second
	// worthLeaving is how many times longer than the download so far the rest must take for a source to be left. That limits the
	// search to the first tenth of a download, also where no peer is faster.
	worthLeaving = 10
	// maxStrikes is the number of wrong blobs after which a peer is not asked for a while.
	maxStrikes = 3
)

// errSlow makes a download resume at another peer, which may be faster.
var errSlow = jobs.Errorf(jobs.Exhausted, "it gives the blob slowly")

// source is one Get of a download.
type source struct {
	member peer.Member
	in     *incoming
	offset int64 // in the blob, of the next byte of the stream
	close  func()

	// The stream's bytes and the meter's waiting time, as far as speed has counted them.
	judgedBytes int64
	judgedWait  time.Duration
}

// openSource sends the request of an attempt, and waits for the first message.
func (c *Client) openSource(ctx context.Context, a *attempt, request *gridv1.GetRequest, meter *meter) (_ *source, err error) {
	m := a.member
	if c.Health.Strikes(m.ID) >= maxStrikes {
		return nil, jobs.Errorf(jobs.Unavailable, "not asked: gave %d wrong blobs recently", maxStrikes)
	}
	conn, err := c.dialer.Conn(m.Address, m.ID)
	if err != nil {
		return nil, err
	}
	leave, err := c.enter(ctx, m, gets)
	if err != nil {
		return nil, err
	}
	end := a.watch(&c.Health)
	defer func() { end(err) }()
	s := &source{member: m, close: func() { a.cancel(); leave() }}
	p := newCallerPace(ctx, c.Throttle)
	p.meter = cmp.Or(meter, p.meter)
	s.judgedWait = time.Duration(p.meter.net.Load())
	request.Compression = c.Throttle.wantedCompression()
	stream := &getStream{ctx: ctx, conn: conn, request: request, attempt: a}
	s.in = &incoming{pace: p, next: stream.next}
	if s.in.fill(); s.in.err != nil && !isEnd(s.in.err) {
		s.close()
		return nil, s.in.err
	}
	if stream.reply.GetResumed() {
		s.offset = request.GetResume()
	}
	return s, nil
}

// readAt reads from a position in the blob. It discards the bytes before that, which an older peer sends again.
func (s *source) readAt(p []byte, position int64) (int, error) {
	if s.offset < position {
		n, err := io.CopyN(io.Discard, s.in, position-s.offset)
		if s.offset += n; err != nil {
			return 0, err
		}
	}
	n, err := s.in.Read(p)
	s.offset += int64(n)
	return n, err
}

// getStream opens a Get at the first call of next, so that the stall rule covers connecting.
type getStream struct {
	ctx     context.Context
	conn    grpc.ClientConnInterface
	request *gridv1.GetRequest
	attempt *attempt
	stream  gridv1.Blobs_GetClient
	reply   gridv1.GetReply
}

func (g *getStream) next(buffer []byte) (_ chunk, err error) {
	if g.stream == nil {
		if g.stream, err = gridv1.NewBlobsClient(g.conn).Get(g.ctx, g.request); err != nil {
			return chunk{}, err
		}
		_, _ = g.stream.Header() // It precedes the first message. RecvMsg returns its error too.
		g.attempt.hasAnswered.Store(true)
	}
	g.reply.Data = buffer
	err = g.stream.RecvMsg(&g.reply)
	return chunk{data: g.reply.GetData(), zstd: g.reply.GetZstd()}, err
}

// speed measures how fast a member sends, over one stream or several in a row. The time that this end takes does not count.
type speed struct {
	member  jobs.AgentID
	moved   int64         // since it was last judged
	waited  time.Duration // for these
	wasLeft bool          // the previous stream was ended for being slow
}

// isSlow counts what a source has sent since the last call, and reports whether other peers are worth asking. elapsed is the age
// of the download.
func (v *speed) isSlow(s *source, size int64, elapsed time.Duration) bool {
	if v.member != s.member.ID {
		*v = speed{member: s.member.ID, wasLeft: v.wasLeft}
	}
	moved, waited := s.in.pace.moved.Load(), time.Duration(s.in.pace.meter.net.Load())
	if v.wasLeft { // The new stream's first message had to wait for the bytes that the old one still had on the link.
		s.judgedBytes, s.judgedWait, v.wasLeft = moved, waited, false
	}
	v.moved, v.waited = v.moved+moved-s.judgedBytes, v.waited+waited-s.judgedWait
	s.judgedBytes, s.judgedWait = moved, waited
	if v.waited < judgeEvery || len(s.in.rest) > 0 {
		return false
	}
	rate := float64(v.moved) / v.waited.Seconds()
	isStalling := v.moved < minProgress/2 // The stall rule ends that, and does not ask the peer again.
	v.moved, v.waited = 0, 0
	v.wasLeft = !isStalling && rate < fairRate && float64(size-s.offset)/rate > worthLeaving*elapsed.Seconds()
	return v.wasLeft
}
