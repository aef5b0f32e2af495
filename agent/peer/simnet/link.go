package simnet

import (
	"net/netip"
	"time"
)

// Link joins a subnet to the rest of the network, like the line to a branch office. All hosts of the subnet share it.
type Link struct {
	net     *Network
	subnet  netip.Prefix
	rate    int64
	in, out lane // guarded by the network's lock
}

// lane is one direction of a link.
type lane struct {
	bytes     int64
	busyUntil time.Time
}

// AddLink puts a subnet behind a link that carries rate bytes a second in each direction; 0 is unlimited. Streams and packets queue
// for the link in the order of their writes, and the queue has no bound. It panics on text that is not a prefix.
func (n *Network) AddLink(subnet string, rate int64) *Link {
	l := &Link{net: n, subnet: netip.MustParsePrefix(subnet), rate: rate}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.links = append(n.links, l)
	return l
}

// Bytes returns the bytes that hosts have sent into and out of the subnet since the link was added.
func (l *Link) Bytes() (in, out int64) {
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	return l.in.bytes, l.out.bytes
}

// cross charges bytes to each link between two hosts, and returns the time until the slowest link has carried them.
func (n *Network) cross(from, to netip.Addr, bytes int) (wait time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range n.links {
		leaves := l.subnet.Contains(from)
		if leaves == l.subnet.Contains(to) {
			continue
		}
		lane := &l.in
		if leaves {
			lane = &l.out
		}
		lane.bytes += int64(bytes)
		if l.rate > 0 {
			queued := max(time.Until(lane.busyUntil), 0) + time.Duration(bytes)*time.Second/time.Duration(l.rate)
			lane.busyUntil, wait = time.Now().Add(queued), max(wait, queued)
		}
	}
	return wait
}
