package web

import (
	"io"
	"net"
	"testing"
)

// fakeConn is a connection that exists only in memory.
type fakeConn struct {
	net.Conn
	from   string
	closed bool
}

func (c *fakeConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.from), Port: 1} }

func (c *fakeConn) Close() error {
	c.closed = true
	return nil
}

// fakeListener returns its next connection once, and then io.EOF.
type fakeListener struct {
	net.Listener
	next net.Conn
}

func (l *fakeListener) Accept() (conn net.Conn, err error) {
	if conn, l.next = l.next, nil; conn == nil {
		return nil, io.EOF
	}
	return conn, nil
}

func TestOneHostCannotTakeAllConnections(t *testing.T) {
	inner := &fakeListener{}
	l := limitHosts(inner)
	connect := func(from string, times, want int) (accepted []net.Conn) {
		t.Helper()
		for range times {
			offered := &fakeConn{from: from}
			inner.next = offered
			if conn, err := l.Accept(); err == nil {
				accepted = append(accepted, conn)
			} else if !offered.closed {
				t.Fatalf("a refused connection from %s is still open", from)
			}
		}
		if len(accepted) != want {
			t.Fatalf("%s got %d of %d connections, want %d", from, len(accepted), times, want)
		}
		return accepted
	}
	first := connect("192.0.2.1", maxConnections, busyConnections)
	second := connect("2001:db8::1", maxConnections, maxPerHost)
	connect("127.0.0.1", 4*maxPerHost, 4*maxPerHost)

	for _, conn := range append(first[1:], second[0], second[0]) {
		if err := conn.Close(); err != nil {
			t.Fatal(err)
		}
	}
	connect("192.0.2.1", maxConnections, busyConnections-5*maxPerHost)
	connect("2001:db8::1", 2, 1) // Closing twice has freed one place.
}
