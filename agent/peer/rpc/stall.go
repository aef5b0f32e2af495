package rpc

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	"idlegrid/jobs"
	"idlegrid/jobs/await"
)

const (
	// pingMethod does not exist. Peers of all versions reject it without running a handler.
	pingMethod = "/grid.v1.Members/Ping"
	// silenceChecks is how often a connection is checked within its silence timeout. Counting checks instead of time keeps a
	// caller that was itself suspended or short of CPU from blaming the peer.
	silenceChecks = 5
	// slowTimeout is how long a peer that answers pings may take for a message. Each minRate bytes that arrive add a second.
	slowTimeout = time.Minute
	minRate     = 2 << 10
)

// The reasons for which a call on a WatchedConn is abandoned.
var (
	ErrSilent     = errors.New("does not answer")
	ErrOverloaded = errors.New("is running, but too busy to answer")
)

// WatchedConn is Conn for calls that end when they stall, instead of at a deadline. A call fails with ErrSilent if the peer sends
// no byte for the given time, although it is pinged. It fails with ErrOverloaded if the peer sends little else for a minute.
func (d *Dialer) WatchedConn(addr string, expect jobs.KeyID, silence time.Duration) grpc.ClientConnInterface {
	return &conn{dialer: d, target: target{addr, expect}, silence: silence}
}

// Ping returns nil if the peer answers.
func Ping(ctx context.Context, conn grpc.ClientConnInterface) error {
	err := FromStatus(conn.Invoke(ctx, pingMethod, &emptypb.Empty{}, &emptypb.Empty{}))
	if jobs.KindOf(err) == jobs.Unsupported {
		return nil
	}
	return err
}

// awaitStall returns an error when the connection has stalled, or nil when ctx ends.
func (p *pooled) awaitStall(ctx context.Context, silence time.Duration) error {
	interval := silence / silenceChecks
	first := p.received.Load()
	last, silentChecks := first, 0
	for waited := interval; ; waited += interval {
		if !await.Sleep(ctx, interval) {
			return nil
		}
		silentChecks++
		if now := p.received.Load(); now != last {
			last, silentChecks = now, 0
		}
		switch {
		case silentChecks == silenceChecks:
			return ErrSilent
		case waited >= slowTimeout+time.Duration(min(last-first, maxMessage)/minRate)*time.Second:
			return ErrOverloaded
		case silentChecks > 0 && p.pinging.CompareAndSwap(false, true):
			go func() {
				defer p.pinging.Store(false)
				_ = Ping(ctx, p.cc) // Only the bytes of the reply matter.
			}()
		}
	}
}

// traffic is what has happened on the network connections to one peer.
type traffic struct {
	received atomic.Int64 // bytes
	dropped  atomic.Bool  // the peer has closed one
}

// meteredConn records a connection's traffic. It lies below TLS, which passes on only whole records.
type meteredConn struct {
	net.Conn
	traffic *traffic
}

// Read implements net.Conn.
func (c meteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.traffic.received.Add(int64(n))
	if err != nil && closedByPeer(err) {
		c.traffic.dropped.Store(true)
	}
	return n, err
}
