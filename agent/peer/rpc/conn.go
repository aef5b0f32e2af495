package rpc

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"idlegrid/jobs"
)

// conn is a place in a dialer's pool. It looks its connection up at each call, so that the pool may forget
// peers while others keep a conn to them.
type conn struct {
	dialer  *Dialer
	target  target
	silence time.Duration // see WatchedConn; zero: calls are not watched
}

// activeCall is a call that holds a pooled connection.
type activeCall struct {
	conn   *conn
	on     *pooled
	method string
	ctx    context.Context
	cancel context.CancelCauseFunc
	once   sync.Once
}

func (c *conn) begin(ctx context.Context, method string) (*activeCall, error) {
	p, err := c.dialer.acquire(c.target)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	return &activeCall{conn: c, on: p, method: method, ctx: ctx, cancel: cancel}, nil
}

func (c *activeCall) end() {
	c.cancel(nil)
	c.once.Do(func() { c.conn.dialer.release(c.on) })
}

// Invoke implements grpc.ClientConnInterface.
func (c *conn) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	call, err := c.begin(ctx, method)
	if err != nil {
		return err
	}
	defer call.end()
	return call.await(func() error { return call.on.cc.Invoke(call.ctx, method, args, reply, opts...) })
}

// NewStream implements grpc.ClientConnInterface.
func (c *conn) NewStream(
	ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption,
) (grpc.ClientStream, error) {
	call, err := c.begin(ctx, method)
	if err != nil {
		return nil, err
	}
	s := &stream{call: call}
	opts = append(slices.Clip(opts), grpc.OnFinish(func(error) { call.end() }))
	if err := call.await(func() (err error) {
		s.ClientStream, err = call.on.cc.NewStream(call.ctx, desc, method, opts...)
		return err
	}); err != nil {
		call.end()
		return nil, err
	}
	return s, nil
}

// await runs a step that waits for the peer.
func (c *activeCall) await(step func() error) error {
	if c.conn.silence > 0 {
		ctx, stop := context.WithCancel(c.ctx)
		defer stop()
		go func() {
			if err := c.on.awaitStall(ctx, c.conn.silence); err != nil {
				c.cancel(err)
			}
		}()
	}
	return c.explain(step())
}

// explain turns a status into an error of package jobs. It prefers the reason of a stall or a failed dial to gRPC's.
func (c *activeCall) explain(err error) error {
	if status.Code(err) == codes.Canceled {
		if cause := context.Cause(c.ctx); errors.Is(cause, ErrSilent) || errors.Is(cause, ErrOverloaded) {
			return jobs.Errorf(jobs.Unavailable, "%s %w", c.conn.target.addr, cause)
		}
	}
	if status.Code(err) != codes.Unavailable {
		return FromStatus(err)
	}
	mayHaveRun, last := c.conn.dialer.hadTurn(c.on), c.on.last.Load()
	if last != nil && (!mayHaveRun || !IsBusy(*last)) {
		return *last
	}
	if mayHaveRun && c.on.dropped.Load() && slices.Contains(repeatable, c.method) {
		return unreachable(c.conn.target, errCallLimit)
	}
	return FromStatus(err)
}

// stream translates the errors of a stream; io.EOF stays itself.
type stream struct {
	grpc.ClientStream
	call *activeCall
}

// SendMsg implements grpc.ClientStream.
func (s *stream) SendMsg(m any) error {
	return s.call.await(func() error { return s.ClientStream.SendMsg(m) })
}

// RecvMsg implements grpc.ClientStream.
func (s *stream) RecvMsg(m any) error {
	return s.call.await(func() error { return s.ClientStream.RecvMsg(m) })
}

// CloseSend implements grpc.ClientStream.
func (s *stream) CloseSend() error { return s.call.explain(s.ClientStream.CloseSend()) }
