package rpc

import (
	"errors"
	"math/rand/v2"
	"time"

	"idlegrid/jobs"
)

// This file implements DialOptions.SharedIdentity. A peer limits the connections of an identity, so the processes of a login take
// turns: each closes its connection between two calls after a while, and dials again for the next call.

const (
	// A turn lasts between longTurn and twice that. For crowdedFor after a peer has refused a connection, shortTurn applies.
	longTurn   = 10 * time.Second
	shortTurn  = 200 * time.Millisecond
	crowdedFor = 5 * time.Minute
	// turnExtension saves handshakes; see DialOptions.AllowsManyConnections.
	turnExtension = time.Minute
)

// connectedTo returns an established connection that suits the target, even if it was made for another one, or nil. It requires
// d.mu.
func (d *Dialer) connectedTo(t target) *pooled {
	if !d.o.SharedIdentity {
		return nil
	}
	for _, p := range d.pool {
		if p.target.addr == t.addr && !p.server.IsZero() && (t.expect.IsZero() || t.expect == p.server) {
			return p
		}
	}
	return nil
}

// beginTurn registers a new network connection of p. Call end when that is closed.
func (d *Dialer) beginTurn(p *pooled, server jobs.KeyID) (end func(), err error) {
	if !d.o.SharedIdentity {
		return func() {}, nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !p.server.IsZero() && p.server != server { // gRPC has reconnected, for calls that may expect the earlier peer.
		return nil, jobs.Errorf(jobs.Unavailable, "another peer has taken over the address %s", p.target.addr)
	}
	p.server = server
	turn := shortTurn
	if time.Since(d.refusedAt[p.target.addr]) > crowdedFor {
		delete(d.refusedAt, p.target.addr)
		turn = longTurn
	}
	duration := turn + rand.N(turn)
	if turn == longTurn && d.o.AllowsManyConnections != nil && d.o.AllowsManyConnections() {
		duration += turnExtension
	}
	timer := time.AfterFunc(duration, func() { d.update(p, func() { p.closeWhenIdle = true }) })
	return func() {
		timer.Stop()
		d.update(p, func() { d.retire(p) })
	}, nil
}

// hadTurn reports whether p is a connection of a shared identity that was established.
func (d *Dialer) hadTurn(p *pooled) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return !p.server.IsZero()
}

// dialFailed stops gRPC from redialling a busy peer in the background, and from failing calls until then. RetryBusy sets the pace.
func (d *Dialer) dialFailed(p *pooled, err error) {
	if !d.o.SharedIdentity || !IsBusy(err) {
		return
	}
	d.update(p, func() {
		d.retire(p)
		if !errors.Is(err, errHandshakeLimit) {
			d.refusedAt[p.target.addr] = time.Now()
		}
	})
}

// retire keeps new calls from using p. It requires d.mu.
func (d *Dialer) retire(p *pooled) {
	p.closeWhenIdle = true
	if d.pool[p.target] == p {
		delete(d.pool, p.target)
	}
}

// update changes p under d.mu, and closes it if that is due.
func (d *Dialer) update(p *pooled, change func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change()
	if p.closeWhenIdle && p.calls == 0 {
		d.discard(p)
	}
}

// discard retires p, and closes it in the background. It requires d.mu. Close waits for goroutines of gRPC, which may need d.mu or be
// the caller.
func (d *Dialer) discard(p *pooled) {
	d.retire(p)
	go func() { _ = p.cc.Close() }() // It fails only if it was called before.
}
