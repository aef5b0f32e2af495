package web

import (
	"net"
	"net/netip"
	"sync"
)

const (
	// maxPerHost is how many connections a host may have while the web UI is busy. A browser opens about six.
	maxPerHost = 16
	// busyConnections is the total from which maxPerHost applies. A reverse proxy on another machine is one host for all its
	// users, so a host may exceed its share until then.
	busyConnections = maxConnections / 2
)

// hostListener keeps one host from taking all connections. It closes those that are over the limit.
type hostListener struct {
	net.Listener

	mu     sync.Mutex // guards everything below
	total  int
	byHost map[netip.Addr]int
}

func limitHosts(l net.Listener) net.Listener {
	return &hostListener{Listener: l, byHost: map[netip.Addr]int{}}
}

// Accept implements net.Listener.
func (l *hostListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		host := conn.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap()
		if l.acquire(host) {
			return &hostConn{Conn: conn, release: sync.OnceFunc(func() { l.release(host) })}, nil
		}
		_ = conn.Close() // Nothing was written to it.
	}
}

// acquire does not limit loopback, from which a local proxy or ssh tunnel connects for all its users.
func (l *hostListener) acquire(host netip.Addr) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.total >= busyConnections && l.byHost[host] >= maxPerHost && !host.IsLoopback() {
		return false
	}
	l.total++
	l.byHost[host]++
	return true
}

func (l *hostListener) release(host netip.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total--
	if l.byHost[host]--; l.byHost[host] == 0 {
		delete(l.byHost, host)
	}
}

type hostConn struct {
	net.Conn
	release func()
}

// Close implements net.Conn.
func (c *hostConn) Close() error {
	defer c.release()
	return c.Conn.Close()
}
