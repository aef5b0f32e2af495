package rpc

import (
	"context"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc/credentials"

	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
)

// secured is a connection after its TLS handshake.
type secured struct {
	net.Conn
	below   *coalescer                 // what the TLS connection writes to; optional
	caller  identity.Caller            // the other end
	accept  identity.Accept            // on the server's side, as the next
	begun   func(call context.Context) // told of each call before anything of it is read
	release func()                     // gives its place among the connections back; may be nil
	once    sync.Once
}

// drainTimeout is how long a connection can still be read after a write has failed. The peer may have sent the reason.
const drainTimeout = 100 * time.Millisecond

// Write makes reads fail soon after a failed write. gRPC replaces a connection only when a read fails. Until then it retries
// every call on the broken connection, without a pause.
func (s *secured) Write(p []byte) (int, error) {
	if s.below != nil {
		s.below.expect(len(p))
	}
	n, err := s.Conn.Write(p)
	if err != nil {
		_ = s.SetReadDeadline(time.Now().Add(drainTimeout)) // fails only if the connection is closed, and then so do reads
	}
	return n, err
}

// Close closes the connection and gives its place back.
func (s *secured) Close() error {
	err := s.Conn.Close()
	if s.release != nil {
		s.once.Do(s.release)
	}
	return err
}

// handshaken are gRPC credentials for connections that come secured already: the listener has to see TLS's
// ALPN before gRPC sees the connection, and the dialer serves gossip too.
type handshaken struct {
	called func(who identity.Caller, method string) // see Told; nil on the client's side
}

// ClientHandshake implements credentials.TransportCredentials.
func (h handshaken) ClientHandshake(_ context.Context, _ string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return h.ServerHandshake(raw)
}

// ServerHandshake implements credentials.TransportCredentials.
func (h handshaken) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	s, ok := raw.(*secured)
	if !ok {
		return nil, nil, jobs.Errorf(jobs.Internal, "a connection that did not come from this package's listener or dialer")
	}
	info := newAuthInfo(s.caller)
	info.called, info.accept, info.begun = h.called, s.accept, s.begun
	return s, info, nil
}

// Info implements credentials.TransportCredentials.
func (handshaken) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

// Clone implements credentials.TransportCredentials.
func (h handshaken) Clone() credentials.TransportCredentials { return h }

// OverrideServerName implements credentials.TransportCredentials; names of servers mean nothing here.
func (handshaken) OverrideServerName(string) error { return nil }

// level says that a connection is private; gRPC asks for it.
type level = credentials.CommonAuthInfo

// authInfo is what a connection proved, in the form that gRPC hands to handlers.
type authInfo struct {
	level
	caller identity.Caller
	called func(who identity.Caller, method string) // told of what Allow lets pass; nil: nobody is
	// accept is asked at each call, because a connection can outlive a key's revocation or a change of the clock.
	accept identity.Accept
	begun  func(call context.Context) // told of each call before anything of it is read
}

// AuthType implements credentials.AuthInfo.
func (authInfo) AuthType() string { return "idlegrid" }

func newAuthInfo(c identity.Caller) authInfo {
	return authInfo{level: level{SecurityLevel: credentials.PrivacyAndIntegrity}, caller: c}
}
