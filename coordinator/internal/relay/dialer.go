package relay

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer/rpc"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// headStart is how long a direct connection may take before the relay is tried as well. A firewall that drops packets
	// gives no error to wait for.
	headStart = 300 * time.Millisecond
	// maxClientTunnels leaves some of the 64 streams of a connection to the coordinator for other calls.
	maxClientTunnels = 56
)

// Dialer connects to agents directly if it can, and otherwise through the coordinator.
type Dialer struct {
	Direct DialFunc // nil means TCP
	// Via returns the connection to the coordinator, or nil if the address is not to be relayed.
	Via func(address string) grpc.ClientConnInterface
	// OnRelay, if set, is called when the first connection is relayed.
	OnRelay func()

	hasRelayed atomic.Bool
	mu         sync.Mutex // guards tunnels
	tunnels    []*tunnel
}

// HasRelayed reports whether any connection has needed the relay.
func (d *Dialer) HasRelayed() bool { return d.hasRelayed.Load() }

// tunnel is the caller's end of a relayed connection.
type tunnel struct {
	net.Conn
	used atomic.Int64 // time of the last read, in Unix nanoseconds
}

func (t *tunnel) Read(p []byte) (int, error) {
	t.used.Store(time.Now().UnixNano())
	return t.Conn.Read(p)
}

// Dial is a DialFunc. If both routes fail, it returns the error of the direct one, unless the relay is only busy.
func (d *Dialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	via := d.Via(address)
	if via == nil {
		return d.Direct.orTCP()(ctx, address)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var direct net.Conn
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		if direct, err = d.Direct.orTCP()(ctx, address); err == nil {
			cancel()
		}
	}()
	select {
	case <-done:
	case <-time.After(headStart):
	}
	relayed, relayErr := d.open(ctx, via, address)
	if rpc.IsBusy(relayErr) {
		defer time.AfterFunc(headStart, cancel).Stop() // The caller would take a longer wait for the agent's silence.
		if <-done; err != nil {
			return nil, relayErr
		}
	}
	if relayErr != nil {
		<-done
		return direct, err
	}
	cancel()
	if <-done; err == nil {
		return direct, relayed.Close()
	}
	if !d.hasRelayed.Swap(true) && d.OnRelay != nil {
		d.OnRelay()
	}
	return relayed, nil
}

// open sets up a tunnel. ctx bounds only the setup.
func (d *Dialer) open(ctx context.Context, via grpc.ClientConnInterface, address string) (net.Conn, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	lifetime, end := context.WithCancel(context.WithoutCancel(ctx))
	detach := context.AfterFunc(ctx, end)
	stream, err := gridv1.NewRelayClient(via).Connect(lifetime)
	if err == nil {
		err = stream.Send(&gridv1.RelayChunk{Address: address})
	}
	if err == nil || errors.Is(err, io.EOF) { // Recv returns the reason for io.EOF.
		_, err = stream.Recv()
	}
	if err != nil || !detach() {
		return nil, cmp.Or(err, context.Cause(ctx))
	}
	near, far := net.Pipe()
	t := &tunnel{Conn: near}
	d.add(t)
	go func() {
		<-forward(stream, far)
		end()
		_ = far.Close() // Closing a pipe cannot fail.
		d.mu.Lock()
		defer d.mu.Unlock()
		d.remove(t)
	}()
	return t, nil
}

// add registers a tunnel and, at the limit, closes the least recently used one. gRPC redials that agent when it needs it.
func (d *Dialer) add(t *tunnel) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.tunnels) >= maxClientTunnels {
		idle := slices.MinFunc(d.tunnels, func(a, b *tunnel) int { return cmp.Compare(a.used.Load(), b.used.Load()) })
		_ = idle.Close() // Closing a pipe cannot fail.
		d.remove(idle)
	}
	t.used.Store(time.Now().UnixNano())
	d.tunnels = append(d.tunnels, t)
}

// remove requires d.mu.
func (d *Dialer) remove(t *tunnel) {
	d.tunnels = slices.DeleteFunc(d.tunnels, func(other *tunnel) bool { return other == t })
}
