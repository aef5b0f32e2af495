package rpc

import (
	"cmp"
	"context"
	"crypto/tls"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/keepalive"
	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/grpc/stats"

	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
)

const (
	// idleTimeout is when a connection without calls is closed. An exchange every 15 s keeps its own open.
	idleTimeout = 5 * time.Minute
	// forgetAfter is when a peer without calls leaves the pool, with what gRPC keeps for it.
	forgetAfter = 2 * idleTimeout
	// readBuffer is how much of a connection is read at once: more never comes, since a TLS record has 16 KiB at most (RFC
	// 8446, 5.1).
	readBuffer = 16 << 10
)

// DialOptions say who dials and whom it trusts.
type DialOptions struct {
	// Clock is the time by which servers' certificates are checked. Nil: time.Now.
	Clock func() time.Time
	// Identity returns the current one, or nil for an anonymous caller. It is asked at each handshake.
	Identity func() *identity.Identity
	// Root is the grid's root certificate. A newcomer has none yet and sets Pin, of its token, instead; it
	// can reach the coordinator only.
	Root []byte
	Pin  jobs.Digest
	// Dial makes connections; nil means TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Revoked returns the error for a peer whose key was revoked, and nil for others: it is called no more, over old
	// connections neither. Nil: none was.
	Revoked func(jobs.KeyID) error
	// Met is told of each handshake in which the peer proved who it is. It must not block; nil means nobody.
	Met func(tls.ConnectionState)
	// Calls is told of each call that is made, and of its bytes; nil means nobody.
	Calls stats.Handler
	// SharedIdentity is for an identity that many processes use at once, such as a login. The dialer then uses one connection for
	// calls with and without an expected key ID, and regularly closes it between calls so that the others get their turn.
	SharedIdentity bool
	// AllowsManyConnections reports whether peers rarely refuse a shared identity, so that turns can be longer. It is optional, and
	// must not use the dialer.
	AllowsManyConnections func() bool
}

// Dialer keeps one connection to each peer that was called lately, and makes gossip streams. It is safe for
// concurrent use.
type Dialer struct {
	o      DialOptions
	ctx    context.Context // until Close
	cancel context.CancelFunc
	dials  sync.WaitGroup

	mu        sync.Mutex // guards everything below
	closed    bool
	pool      map[target]*pooled
	swept     time.Time
	refusedAt map[string]time.Time // when the peer at an address last had too many connections
}

// target names a pooled connection: a connection to an address serves only those who expect the same peer.
type target struct {
	addr   string
	expect jobs.KeyID
}

// pooled is a connection that comes and goes as gRPC sees fit.
type pooled struct {
	traffic
	target  target
	cc      *grpc.ClientConn
	last    atomic.Pointer[error] // why it could not connect; nil after it could
	pinging atomic.Bool

	// The dialer's mu guards these.
	used          time.Time
	calls         int        // in progress
	server        jobs.KeyID // with SharedIdentity, the peer of the first connection
	closeWhenIdle bool
}

// NewDialer returns a dialer with an empty pool.
func NewDialer(o DialOptions) *Dialer {
	if o.Dial == nil {
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "tcp", addr)
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	return &Dialer{o: o, ctx: ctx, cancel: cancel, pool: map[target]*pooled{}, refusedAt: map[string]time.Time{}}
}

// Conn returns a connection to the peer with the given key ID at addr (zero: any agent or the coordinator). It
// dials with the first call, may be kept and used for ever, and returns errors of package jobs: whatever
// keeps a call from reaching the peer is of kind Unavailable. There is an error here only after Close, and for a peer
// whose key was revoked.
func (d *Dialer) Conn(addr string, expect jobs.KeyID) (grpc.ClientConnInterface, error) {
	c := &conn{dialer: d, target: target{addr, expect}}
	p, err := d.acquire(c.target)
	if err == nil {
		d.release(p)
	}
	return c, err
}

// Stream dials a gossip stream to the peer with the given key ID (zero: any agent or the coordinator).
func (d *Dialer) Stream(ctx context.Context, addr string, expect jobs.KeyID) (net.Conn, error) {
	c, _, err := d.dial(ctx, target{addr, expect}, protocolGossip, new(identity.Caller), new(traffic))
	return c, err
}

// Probe makes a handshake with the peer at addr and returns who that is. It does so even if the peer refuses the caller's
// certificate; the error is then an ErrRefused.
func (d *Dialer) Probe(ctx context.Context, addr string) (identity.Caller, error) {
	var server identity.Caller
	_, raw, err := d.dial(ctx, target{addr: addr}, protocolGRPC, &server, new(traffic))
	if err == nil {
		_ = raw.Close() // the peer may have closed it first
	}
	return server, err
}

// Close closes all pooled connections, which fails their calls, and returns when no dial is under way. Gossip
// streams stay open. A second call does nothing.
func (d *Dialer) Close() {
	d.mu.Lock()
	pool := d.pool
	d.closed, d.pool = true, nil
	d.mu.Unlock()
	d.cancel()
	for _, p := range pool {
		_ = p.cc.Close() // says only that it was closed before
	}
	d.dials.Wait()
}

// Reconnect closes all pooled connections, which fails their calls. Later calls connect with the current identity.
func (d *Dialer) Reconnect() {
	d.mu.Lock()
	pool := maps.Clone(d.pool)
	clear(d.pool)
	d.mu.Unlock()
	for _, p := range pool {
		_ = p.cc.Close() // It fails only if it was closed before.
	}
}

func errClosed() error { return jobs.Errorf(jobs.Unavailable, "this peer is shutting down") }

// acquire returns the target's connection, and keeps it open until release is called.
func (d *Dialer) acquire(t target) (*pooled, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return nil, errClosed()
	}
	if d.o.Revoked != nil {
		if err := d.o.Revoked(t.expect); err != nil {
			return nil, unreachable(t, err)
		}
	}
	now := time.Now()
	p := cmp.Or(d.connectedTo(t), d.pool[t])
	if p == nil {
		p = &pooled{target: t}
		var err error
		// gRPC shall not read the address: it may come from a stranger, and the dial function has it.
		if p.cc, err = grpc.NewClient("passthrough:///peer", d.callOptions(p)...); err != nil {
			return nil, jobs.Errorf(jobs.Internal, "make a gRPC connection: %w", err)
		}
		d.pool[t] = p
	}
	p.used = now
	p.calls++
	d.sweep(now)
	return p, nil
}

func (d *Dialer) release(p *pooled) { d.update(p, func() { p.calls-- }) }

// sweep forgets peers that nobody calls any more. One with a call under way is not idle.
func (d *Dialer) sweep(now time.Time) {
	if now.Sub(d.swept) < time.Minute {
		return
	}
	d.swept = now
	for _, p := range d.pool {
		if p.calls == 0 && now.Sub(p.used) > forgetAfter && p.cc.GetState() == connectivity.Idle {
			d.discard(p)
		}
	}
}

// connect makes a network connection for p.
func (d *Dialer) connect(ctx context.Context, p *pooled) (net.Conn, error) {
	var server identity.Caller
	c, raw, err := d.dial(ctx, p.target, protocolGRPC, &server, &p.traffic)
	if err != nil {
		return nil, err
	}
	endTurn, err := d.beginTurn(p, server.ID)
	if err != nil {
		_ = raw.Close() // Nothing was sent on it.
		return nil, err
	}
	// gRPC takes five seconds to close a connection with unsent data to a peer that has gone. Close must not wait for that.
	stop := context.AfterFunc(d.ctx, func() { _ = raw.Close() })
	return &secured{Conn: c, below: raw, caller: server, release: func() { stop(); endTurn() }}, nil
}

func (d *Dialer) callOptions(p *pooled) []grpc.DialOption {
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(handshaken{}),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			c, err := d.connect(ctx, p)
			if err != nil {
				p.last.Store(&err)
				d.dialFailed(p, err)
				return nil, err
			}
			p.last.Store(nil)
			return c, nil
		}),
		grpc.WithIdleTimeout(idleTimeout),
		grpc.WithReadBufferSize(readBuffer),
		grpc.WithWriteBufferSize(writeBuffer),
		experimental.WithBufferPool(&frameBuffers),
		grpc.WithDisableServiceConfig(),
		grpc.WithMaxHeaderListSize(maxHeaders),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage), grpc.MaxCallSendMsgSize(maxMessage),
			grpc.ForceCodecV2(codec{encoding.GetCodecV2("proto")})),
		// A PC that comes back is found within an exchange period, not within gRPC's default of 2 min.
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 500 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 15 * time.Second},
			MinConnectTimeout: handshakeTimeout,
		}),
		// A call to a PC that went to sleep fails within 45 s even if its caller set no deadline.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 30 * time.Second, Timeout: 15 * time.Second}),
	}
	if d.o.Calls != nil {
		options = append(options, grpc.WithStatsHandler(d.o.Calls))
	}
	return options
}

// dial returns a TLS connection to the target, for one protocol, and what it is on. It sets server to the peer that answered.
func (d *Dialer) dial(
	ctx context.Context, t target, protocol string, server *identity.Caller, meter *traffic,
) (c net.Conn, raw *coalescer, err error) {
	if !d.begin() {
		return nil, nil, errClosed()
	}
	defer d.dials.Done()
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	defer context.AfterFunc(d.ctx, cancel)()
	network, err := d.o.Dial(ctx, t.addr)
	if err != nil {
		return nil, nil, unreachable(t, explainDrop(err, errHandshakeLimit))
	}
	raw = &coalescer{Conn: meteredConn{network, meter}}
	conf := d.conf(t, server)
	conf.NextProtos = []string{protocol}
	if c, err = secure(ctx, raw, conf); err != nil {
		_ = raw.Close() // it is of no use either way
		return nil, nil, unreachable(t, err)
	}
	return c, raw, nil
}

// begin counts a dial, unless the dialer is closed.
func (d *Dialer) begin() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return false
	}
	d.dials.Add(1)
	return true
}

func (d *Dialer) conf(t target, server *identity.Caller) *tls.Config {
	if d.o.Root == nil {
		return identity.NewcomerTLS(d.o.Pin)
	}
	var id *identity.Identity
	if d.o.Identity != nil {
		id = d.o.Identity()
	}
	conf := identity.ClientTLS(id, d.o.Root, t.expect, d.o.Clock)
	verify := conf.VerifyConnection
	conf.VerifyConnection = func(state tls.ConnectionState) error {
		err := verify(state)
		if err == nil {
			*server, err = identity.Accept{Revoked: d.o.Revoked, Clock: d.o.Clock}.Caller(state, d.o.Root)
		}
		if err == nil && d.o.Met != nil {
			d.o.Met(state)
		}
		return err
	}
	return conf
}

// Server returns who answered a call, given what the option grpc.Peer recorded of it.
func Server(p *grpcpeer.Peer) identity.Caller {
	info, _ := p.AuthInfo.(authInfo)
	return info.caller
}

// unreachable returns the error for a peer that could not be reached. It keeps the hint of the reason.
func unreachable(t target, err error) error {
	return jobs.Errorf(jobs.Unavailable, "reach %s: %w", t.addr, err)
}
