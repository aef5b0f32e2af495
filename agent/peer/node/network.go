package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"

	"google.golang.org/grpc/stats"

	"idlegrid/agent/internal/wake"
	"idlegrid/jobs"
)

// DefaultPort is the one TCP and UDP port of agents and coordinators where nothing else is said. It is not
// 7946, which other users of memberlist have.
const DefaultPort = 7745

// Network is what a peer talks over. Tests put one in memory here.
type Network struct {
	Listener net.Listener
	Packets  net.PacketConn
	Dial     func(ctx context.Context, address string) (net.Conn, error) // nil: TCP
	Calls    stats.Handler                                               // told of each call that the peer makes; nil: nobody
	// ReopenPackets replaces Packets, which are closed when gossip stops. Without it, the peer cannot be suspended, and must be
	// reopened when its address changes.
	ReopenPackets func() (net.PacketConn, error)
	LAN           wake.LAN // for magic packets; nil: none are sent
}

// portTries bounds the search for a port that is free for both TCP and UDP.
const portTries = 20

// Listen opens TCP and UDP on one port. Port 0 lets the system choose.
func Listen(address string) (Network, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return Network{}, jobs.WithHint(jobs.Errorf(jobs.Invalid, "listen address %q: %w", address, err),
			"expected host:port, such as 127.0.0.1:0 or :%d", DefaultPort)
	}
	for try := 1; ; try++ {
		n, err := listenOnce(host, port)
		if err == nil || port != "0" || try == portTries {
			return n, err
		}
	}
}

func listenOnce(host, port string) (Network, error) {
	l, err := net.Listen("tcp", net.JoinHostPort(host, port))
	if err != nil {
		return Network{}, taken(err, host, port)
	}
	same := strconv.Itoa(l.Addr().(*net.TCPAddr).Port) // net.Listen("tcp") gives no other type
	listenPackets := func() (net.PacketConn, error) { return net.ListenPacket("udp", net.JoinHostPort(host, same)) }
	packets, err := listenPackets()
	if err != nil {
		return Network{}, errors.Join(taken(err, host, same), l.Close())
	}
	return Network{Listener: l, Packets: packets, ReopenPackets: listenPackets, LAN: wake.SystemLAN{}}, nil
}

func taken(err error, host, port string) error {
	return jobs.WithHint(jobs.Errorf(jobs.Unavailable, "listen on %s: %w", net.JoinHostPort(host, port), err),
		"another program may have the port; name another with --listen")
}

// local returns where this machine reaches a listener. One on every interface, of IPv6 as well, is on IPv4's loopback.
func local(listener net.Addr) string {
	a, err := netip.ParseAddrPort(listener.String())
	if err != nil || !a.Addr().IsUnspecified() {
		return listener.String()
	}
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), a.Port()).String()
}

// place is where others reach a peer.
type place struct {
	address netip.AddrPort
	// by are the peers to which it is this machine's end of the way: it changes with that. None: it was set, or is the
	// machine's only one.
	by []string
	// nowhere says that there is no way to any of them. The address is one of loopback then, and others never hear of it.
	nowhere bool
}

// placeOf finds the address that others reach this peer at. For one that listens on every interface it is that of the
// interface that leads to the first of the peers. No other one is guessed where peers are known: while the network is
// not up yet, that could be a bridge of virtual machines.
func placeOf(ctx context.Context, n Network, advertise string, peers []string) (place, error) {
	if advertise != "" {
		a, err := netip.ParseAddrPort(advertise)
		if err != nil {
			return place{}, jobs.WithHint(jobs.Errorf(jobs.Invalid, "advertised address %q: %w", advertise, err),
				"expected IP:port as others reach this machine, such as 10.1.2.3:%d", DefaultPort)
		}
		return place{address: a}, nil
	}
	a, err := netip.ParseAddrPort(n.Listener.Addr().String())
	if err != nil {
		return place{}, fmt.Errorf("own address: %w", err)
	}
	at := func(ip netip.Addr) netip.AddrPort { return netip.AddrPortFrom(ip.Unmap(), a.Port()) }
	if !a.Addr().IsUnspecified() {
		return place{address: at(a.Addr())}, nil
	}
	if ip, by, ok := wayTo(ctx, peers); ok {
		if ip.IsLoopback() { // A host name may resolve to loopback while the network is down, so keep watching all peers.
			return place{address: at(ip), by: peers}, nil
		}
		return place{address: at(ip), by: []string{by}}, nil
	}
	if len(peers) > 0 {
		return place{address: at(netip.AddrFrom4([4]byte{127, 0, 0, 1})), by: peers, nowhere: true}, nil
	}
	own, err := ownAddresses()
	if err != nil {
		return place{}, fmt.Errorf("list this machine's addresses: %w", err)
	}
	switch len(own) {
	case 1:
		return place{address: at(own[0])}, nil
	case 0:
		return place{}, jobs.WithHint(jobs.Errorf(jobs.Unavailable, "listening on every interface, and this machine has no network yet"),
			"try again when it has; for this machine alone name an address of loopback with --listen")
	}
	return place{}, jobs.WithHint(jobs.Errorf(jobs.Invalid, "listening on every interface, and this machine has several addresses: %v", own),
		"name the address that others reach this machine at with --advertise IP:port, or one to listen on with --listen")
}

// wayTo returns this machine's end of the way to the first peer to which there is one, and that peer's IP:port. No packet is
// sent to find that out.
func wayTo(ctx context.Context, peers []string) (own netip.Addr, by string, ok bool) {
	var d net.Dialer
	for _, p := range peers {
		conn, err := d.DialContext(ctx, "udp", p)
		if err != nil {
			continue
		}
		local, err := netip.ParseAddrPort(conn.LocalAddr().String())
		if err := errors.Join(err, conn.Close()); err == nil {
			return local.Addr().Unmap(), conn.RemoteAddr().String(), true
		}
	}
	return netip.Addr{}, "", false
}

// left reports whether others reach this peer elsewhere now. Without any way they do not: the network may come back.
func (p place) left(ctx context.Context) bool {
	own, _, ok := wayTo(ctx, p.by)
	return ok && own != p.address.Addr()
}

// hostOnly matches the interfaces that container and VM software creates for guests. Other machines cannot reach them.
var hostOnly = regexp.MustCompile(`^(docker|br-[0-9a-f]{12}$|podman|cni|flannel|virbr|lx[cd]br|incusbr|vboxnet|vmnet|bridge1\d\d$|` +
	`vEthernet \((WSL|Default Switch|nat\)|DockerNAT)|VirtualBox Host-Only|VMware Network Adapter)`)

// ownAddresses returns the addresses at which other machines may reach this one.
func ownAddresses() ([]netip.Addr, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	byName := map[string][]net.Addr{}
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 {
			if byName[i.Name], err = i.Addrs(); err != nil {
				return nil, err
			}
		}
	}
	return externalAddresses(byName), nil
}

// externalAddresses returns the routable addresses of interfaces that are not host-only, preferring IPv4.
func externalAddresses(byInterface map[string][]net.Addr) []netip.Addr {
	var v4, v6 []netip.Addr
	for name, all := range byInterface {
		for _, a := range all {
			prefix, err := netip.ParsePrefix(a.String())
			if err != nil || !prefix.Addr().IsGlobalUnicast() || hostOnly.MatchString(name) {
				continue
			}
			if ip := prefix.Addr().Unmap(); ip.Is4() {
				v4 = append(v4, ip)
			} else {
				v6 = append(v6, ip)
			}
		}
	}
	if len(v4) > 0 {
		return v4
	}
	return v6
}
