package rpc_test

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/identity/identitytest"
	"idlegrid/agent/peer/rpc"
	"idlegrid/agent/peer/simnet"
	"idlegrid/jobs"
)

func (m *mesh) sharedDialer(id *identity.Identity) *rpc.Dialer {
	return dialer(m.t, rpc.DialOptions{Identity: always(id), Root: m.grid.Root(), Dial: m.net.from("a:1"), SharedIdentity: true})
}

// holdCalls starts calls that never end, on a new connection.
func (m *mesh) holdCalls(id *identity.Identity, calls int) {
	c := connect(m.t, m.dialer(id, "b:1"), "p", m.peer.id.ID())
	for range calls {
		if _, err := c.NewStream(m.t.Context(), &grpc.StreamDesc{ClientStreams: true}, list); err != nil {
			m.t.Fatal(err)
		}
	}
	synctest.Wait()
}

func TestRetryBusy(t *testing.T) {
	for name, c := range map[string]struct {
		connections, calls int // held by other processes with the same identity
		address, method    string
		retriedFor         time.Duration
		text               string
	}{
		"off":                        {0, 0, "nobody", list, 0, "refused"},
		"off behind a forwarder":     {0, 0, "forwarder", list, 20 * time.Second, "port forwarder"},
		"connection limit":           {32, 1, "p", "/grid.v1.Coordinator/Enrol", time.Minute, "too many connections of this login"},
		"call limit":                 {2, 64, "p", list, time.Minute, "too many calls"},
		"call limit, not repeatable": {2, 64, "p", "/grid.v1.Coordinator/Enrol", 0, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMesh(t, identity.Accept{})
				id, forwarder := m.grid.Agent(), m.net.listen("forwarder")
				defer closing(t, forwarder)
				go func() {
					for c, err := forwarder.Accept(); err == nil; c, err = forwarder.Accept() {
						closing(t, c)
					}
				}()
				for range c.connections {
					m.holdCalls(id, c.calls)
				}
				conn, start := connect(t, m.sharedDialer(id), c.address, jobs.KeyID{}), time.Now()
				err := rpc.RetryBusy(t.Context(), time.Minute, func() error { return call(t.Context(), conn, c.method) })
				if took := time.Since(start); err == nil || !strings.Contains(err.Error(), c.text) || took < c.retriedFor || took > c.retriedFor*11/10 {
					t.Errorf("after %v: %v", took, err)
				}
			})
		})
	}
}

func TestIsBusyKnowsTheRefusalsOfReleasedPeers(t *testing.T) {
	for text, want := range map[string]bool{
		"20 jobs are being uploaded, try again later":                    true,
		"too many transfers at once: 8, of which 8 are yours; try again": true,
		"the coordinator already relays 512 connections":                 true,
		"this submitter has 100 jobs with open units, the limit":         false,
	} {
		wrapped := jobs.Errorf(jobs.Unavailable, "reach p: %w", jobs.Errorf(jobs.Exhausted, "%s", text))
		joined := jobs.Errorf(jobs.Unavailable, "%w, %w", jobs.Errorf(jobs.Unavailable, "q is off"), wrapped)
		if rpc.IsBusy(wrapped) != want || rpc.IsBusy(joined) != want || rpc.IsBusy(jobs.Errorf(jobs.Invalid, "no file %q", text)) {
			t.Errorf("%q is misjudged", text)
		}
	}
}

func TestSharedIdentityUsesOneConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(t, identity.Accept{})
		for _, order := range [][]jobs.KeyID{{{}, m.peer.id.ID()}, {m.peer.id.ID(), {}}} {
			d, before := m.sharedDialer(m.grid.Role(peer.Submitter, "a")), m.net.dialled()
			for _, expect := range order {
				if err := rpc.Ping(t.Context(), connect(t, d, "p", expect)); err != nil || m.net.dialled() != before+1 {
					t.Errorf("%d connections: %v", m.net.dialled()-before, err)
				}
			}
			if rpc.Ping(t.Context(), connect(t, d, "p", m.grid.Agent().ID())) == nil {
				t.Error("the connection served a call for another peer")
			}
		}
	})
}

// An agent may have 32 connections, like a login at a released peer.
func TestPollingProcessesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(t, identity.Accept{})
		id, end := m.grid.Agent(), time.Now().Add(40*time.Second)
		var all sync.WaitGroup
		for range 40 {
			conn := connect(t, m.sharedDialer(id), "p", m.peer.id.ID())
			all.Go(func() {
				for ; time.Now().Before(end); time.Sleep(2 * time.Second) {
					if err := rpc.RetryBusy(t.Context(), 35*time.Second, func() error { return call(t.Context(), conn, "/grid.v1.Blobs/Put") }); err != nil {
						t.Error(err)
					}
				}
			})
		}
		all.Wait()
	})
}

// packetListener splits writes into packets. A simulated link delivers each write at once.
type packetListener struct{ net.Listener }

func (l packetListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return packetConn{c}, err
}

type packetConn struct{ net.Conn }

func (c packetConn) Write(p []byte) (int, error) {
	for packet := range slices.Chunk(p, 1400) {
		if _, err := c.Conn.Write(packet); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// remotePeer serves on a network with latency, and returns a function that makes a connection from the host at an address.
func remotePeer(t *testing.T, network *simnet.Network, register func(*grpc.Server)) func(ip string) grpc.ClientConnInterface {
	grid := identitytest.NewGrid(t)
	l, err := network.Host("10.0.0.1").Listen(1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { time.Sleep(time.Minute) }) // Packets are still in flight.
	serve(t, packetListener{l}, rpc.ListenOptions{Identity: always(grid.Agent())}, register)
	login := grid.Role(peer.Submitter, "a")
	return func(ip string) grpc.ClientConnInterface {
		d := dialer(t, rpc.DialOptions{Identity: always(login), Root: grid.Root(), Dial: network.Host(ip).Dial, SharedIdentity: true})
		return d.WatchedConn("10.0.0.1:1", jobs.KeyID{}, 5*time.Second)
	}
}

// Released clients do not retry.
func TestBurstFromOneHostNeedsNoRetry(t *testing.T) {
	for name, address := range map[string]func(int) string{
		"NAT":         func(int) string { return "10.0.1.1" },
		"IPv6 office": func(i int) string { return fmt.Sprintf("2001:db8::%d", i+1) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				from := remotePeer(t, simnet.New(20*time.Millisecond, 1), registerAll)
				var all sync.WaitGroup
				for i := range 60 {
					all.Go(func() {
						if err := call(t.Context(), from(address(i)), list); err != nil {
							t.Error(err)
						}
					})
				}
				all.Wait()
			})
		})
	}
}

func TestWatchedCallEndsOnlyWhenItStalls(t *testing.T) {
	for name, c := range map[string]struct {
		delay       time.Duration
		size        int
		off         bool
		want        error
		least, most time.Duration
	}{
		"slow answer":   {delay: 40 * time.Second, least: 40 * time.Second, most: 41 * time.Second},
		"large message": {size: 1 << 20, least: 80 * time.Second, most: 3 * time.Minute},
		"hung handler":  {delay: time.Hour, want: rpc.ErrOverloaded, least: time.Minute, most: 65 * time.Second},
		"off":           {off: true, want: rpc.ErrSilent, least: 5 * time.Second, most: 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				desc := grpc.StreamDesc{StreamName: "Get", ServerStreams: true, Handler: func(_ any, s grpc.ServerStream) error {
					select {
					case <-time.After(c.delay):
					case <-s.Context().Done():
					}
					return s.SendMsg(wrapperspb.Bytes(make([]byte, c.size)))
				}}
				network := simnet.New(time.Millisecond, 1)
				network.AddLink("10.0.1.0/24", 12<<10)
				conn := remotePeer(t, network, func(s *grpc.Server) {
					s.RegisterService(&grpc.ServiceDesc{ServiceName: "test.Slow", HandlerType: (*any)(nil), Streams: []grpc.StreamDesc{desc}}, nil)
				})("10.0.1.1")
				if err := rpc.Ping(t.Context(), conn); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
				network.Unplug("10.0.0.1", c.off)
				defer network.Unplug("10.0.0.1", false)
				start := time.Now()
				stream, err := conn.NewStream(t.Context(), &desc, "/test.Slow/Get")
				if err == nil {
					err = stream.RecvMsg(new(wrapperspb.BytesValue))
				}
				if took := time.Since(start); !errors.Is(err, c.want) || took < c.least || took > c.most {
					t.Errorf("after %v: %v", took, err)
				}
			})
		})
	}
}

func TestTurnsAreLongerAtAPeerWithManyConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(t, identity.Accept{})
		conn := connect(t, dialer(t, rpc.DialOptions{
			Identity: always(m.grid.Role(peer.Submitter, "a")), Root: m.grid.Root(), Dial: m.net.from("a:1"), SharedIdentity: true,
			AllowsManyConnections: func() bool { return true },
		}), "p", jobs.KeyID{})
		before := m.net.dialled()
		for range 120 {
			if err := rpc.Ping(t.Context(), conn); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		if n := m.net.dialled() - before; n != 2 {
			t.Errorf("%d connections in two minutes, expected 2", n)
		}
	})
}
