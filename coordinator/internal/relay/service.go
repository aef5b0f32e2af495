// Package relay lets a submitter or operator who can reach only the coordinator connect to agents through it.
//
// The coordinator forwards the bytes of a TLS connection between the two ends. It cannot read them and stores nothing,
// and the agent authenticates the caller as on a direct connection.
package relay

import (
	"context"
	"net"
	"sync"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// maxTunnels bounds the connections that a coordinator relays at once.
	maxTunnels = 512
	// maxLoginTunnels leaves room for other logins, and for this login's other calls within the RPC server's limit.
	maxLoginTunnels = 256
	// connectTimeout bounds the setup of a tunnel.
	connectTimeout = 3 * time.Second
	chunkSize      = 32 << 10
)

// DialFunc opens a connection to host:port.
type DialFunc func(ctx context.Context, address string) (net.Conn, error)

func (d DialFunc) orTCP() DialFunc {
	if d != nil {
		return d
	}
	return func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
}

// Options configure a Service.
type Options struct {
	Members func() []peer.Member
	Peers   *rpc.Dialer // the coordinator's own connections
	Dial    DialFunc    // nil means TCP
}

// Service is the coordinator's side of the relay.
type Service struct {
	gridv1.UnimplementedRelayServer
	o       Options
	stopped chan struct{}

	mu      sync.Mutex // guards the counts of tunnels
	total   int
	byLogin map[jobs.KeyID]int
}

// NewService returns a relay without tunnels.
func NewService(o Options) *Service {
	return &Service{o: o, byLogin: map[jobs.KeyID]int{}, stopped: make(chan struct{})}
}

// Run waits until ctx ends and then closes all tunnels, which would otherwise delay the server's shutdown.
func (s *Service) Run(ctx context.Context) {
	<-ctx.Done()
	close(s.stopped)
}

// Connect implements gridv1.RelayServer.
func (s *Service) Connect(stream gridv1.Relay_ConnectServer) error {
	who, err := rpc.Allow(stream.Context(), gridv1.Relay_Connect_FullMethodName)
	if err != nil {
		return err
	}
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	if err := s.enter(who.ID); err != nil {
		return err
	}
	defer s.leave(who.ID)
	conn, err := s.dialAgent(stream.Context(), first.GetAddress())
	if err != nil {
		return err
	}
	defer conn.Close() // The two ends detect lost data themselves.
	if err := stream.Send(&gridv1.RelayChunk{}); err != nil {
		return err
	}
	select {
	case <-forward(stream, conn):
	case <-s.stopped:
	}
	return nil
}

// enter counts a tunnel, or refuses it.
func (s *Service) enter(login jobs.KeyID) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.total >= maxTunnels || s.byLogin[login] >= maxLoginTunnels {
		return jobs.Errorf(jobs.Exhausted, rpc.BusyRelay+" %d connections, %d of them for this login", s.total, s.byLogin[login])
	}
	s.total++
	s.byLogin[login]++
	return nil
}

func (s *Service) leave(login jobs.KeyID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total--
	if s.byLogin[login]--; s.byLogin[login] == 0 {
		delete(s.byLogin, login)
	}
}

// dialAgent connects only to an agent of the pool. Agents choose the address that they advertise, so an authenticated call
// first confirms that the agent, and not some other service, listens there.
func (s *Service) dialAgent(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	err := jobs.Errorf(jobs.Denied, "%.80q is not the address of an agent in the pool", address)
	for _, m := range s.o.Members() {
		if m.Role != peer.Agent || m.Address != address {
			continue
		}
		if err = s.confirm(ctx, m); err == nil {
			return s.o.Dial.orTCP()(ctx, address)
		}
	}
	return nil, err
}

func (s *Service) confirm(ctx context.Context, m peer.Member) error {
	conn, err := s.o.Peers.Conn(m.Address, m.ID)
	if err == nil {
		err = rpc.Ping(ctx, conn)
	}
	return err
}

// chunkStream is either end of a Connect call.
type chunkStream interface {
	Send(*gridv1.RelayChunk) error
	Recv() (*gridv1.RelayChunk, error)
}

// forward copies bytes in both directions. The channel receives a value when either direction ends; the caller then closes
// the stream and the connection, which ends the other.
func forward(stream chunkStream, conn net.Conn) <-chan struct{} {
	ended := make(chan struct{}, 2)
	go func() {
		defer func() { ended <- struct{}{} }()
		for buffer := make([]byte, chunkSize); ; {
			n, err := conn.Read(buffer)
			if n > 0 && stream.Send(&gridv1.RelayChunk{Data: buffer[:n]}) != nil || err != nil {
				return
			}
		}
	}()
	go func() {
		defer func() { ended <- struct{}{} }()
		for {
			chunk, err := stream.Recv()
			if err == nil {
				_, err = conn.Write(chunk.GetData())
			}
			if err != nil {
				return
			}
		}
	}()
	return ended
}
