package node

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestLocal(t *testing.T) {
	for listens, want := range map[string]string{
		"0.0.0.0:7946":  "127.0.0.1:7946",
		"[::]:7946":     "127.0.0.1:7946",
		"10.1.2.3:7946": "10.1.2.3:7946",
		"[fd00::1]:80":  "[fd00::1]:80",
	} {
		addr, err := net.ResolveTCPAddr("tcp", listens)
		if err != nil {
			t.Fatal(err)
		}
		if got := local(addr); got != want {
			t.Errorf("who listens at %s is at %s, expected %s", listens, got, want)
		}
	}
}

// nowhere is an address to which there is no way from any machine: it does not say by which interface.
const nowhere = "[fe80::1]:7745"

// everywhere is a listener on every interface.
type everywhere struct{ net.Listener }

func (everywhere) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv6unspecified, Port: testPort} }

// TestPlaceOf: who listens on every interface is where the way to a peer begins. Without a way nothing is guessed, however
// many bridges of virtual machines there are, and the peer can begin all the same.
func TestPlaceOf(t *testing.T) {
	for name, test := range map[string]struct {
		advertise string
		peers     []string
		want      string
		nowhere   bool
	}{
		"it was said":         {"10.1.2.3:80", []string{nowhere}, "10.1.2.3:80", false},
		"there is a way":      {"", []string{nowhere, "127.0.0.1:9"}, "127.0.0.1:7745", false},
		"no network as yet":   {"", []string{nowhere, nowhere}, "127.0.0.1:7745", true},
		"it was said wrongly": {"10.1.2.3", nil, "invalid AddrPort", false},
	} {
		at, err := placeOf(t.Context(), Network{Listener: everywhere{}}, test.advertise, test.peers)
		if at.address.String() != test.want || at.nowhere != test.nowhere || (err == nil) != at.address.IsValid() {
			t.Errorf("%s: at %s, nowhere %v: %v", name, at.address, at.nowhere, err)
		}
	}
}

// TestWhileHere checks that a node without ReopenPackets is reopened at a new address, but not while it has no route.
func TestWhileHere(t *testing.T) {
	loopback, other := netip.MustParseAddrPort("127.0.0.1:7745"), netip.MustParseAddrPort("10.1.2.3:7745")
	for name, test := range map[string]struct {
		place place
		moved bool
	}{
		"another network":     {place{address: other, by: []string{"127.0.0.1:9"}}, true},
		"the same":            {place{address: loopback, by: []string{"127.0.0.1:9"}}, false},
		"the network is gone": {place{address: other, by: []string{nowhere}}, false},
		"none as yet":         {place{address: loopback, by: []string{nowhere}, nowhere: true}, false},
		"it was said":         {place{address: other}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &Node{log: slog.New(slog.DiscardHandler)}
				n.setPlace(test.place)
				ended := false
				moved, err := n.WhileHere(t.Context(), func(ctx context.Context) error {
					select {
					case <-ctx.Done():
						ended = true
					case <-time.After(10 * time.Minute):
					}
					return nil
				})
				if moved != test.moved || ended != test.moved || err != nil {
					t.Errorf("moved %v, was ended %v: %v", moved, ended, err)
				}
			})
		})
	}
}

// TestWithoutNetwork: a PC that begins before its network is up runs, says why it is alone, and is listed nowhere.
func TestWithoutNetwork(t *testing.T) {
	inPool(t, func(p *pool) {
		host := p.net.Host("10.0.0.1")
		l, err := host.Listen(testPort)
		p.must(err)
		packets, err := host.ListenPacket(testPort)
		p.must(err)
		n, err := New(p.t.Context(), Options{
			State: p.folder(nowhere), Network: Network{Listener: everywhere{l}, Packets: packets}, Log: slog.New(slog.DiscardHandler), Renew: p.renew,
		}, Hooks{})
		p.must(err)
		ctx, cancel := context.WithCancel(p.t.Context())
		ended := make(chan error, 1)
		go func() { ended <- n.Serve(ctx) }()
		time.Sleep(2 * settleTime)
		if s := n.Status(); s.GetSelf().GetReachable() || s.GetUnreachableWhy() == "" {
			t.Errorf("it counts as reachable, or does not say why not: %v", s)
		}
		cancel()
		p.must(<-ended)
		p.must(n.Close())
	})
}

func TestExternalAddresses(t *testing.T) {
	on := func(ip string) []net.Addr {
		return []net.Addr{&net.IPNet{IP: net.ParseIP(ip), Mask: net.CIDRMask(24, 32)}}
	}
	for name, external := range map[string]bool{
		"eth0": true, "br0": true, "br-lan": true, "Ethernet 2": true, "vEthernet (Office)": true,
		"docker0": false, "br-3fa94c21d0e7": false, "virbr0": false, "podman1": false, "vEthernet (WSL)": false, "vEthernet (Default Switch)": false,
	} {
		got := externalAddresses(map[string][]net.Addr{"lo": on("127.0.0.1"), name: on("172.17.0.1")})
		if (len(got) == 1) != external {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestCoordinatorNameSurvivesManyMoves(t *testing.T) {
	known := []string{"10.0.0.1:7745", "grid.example:7745"}
	for i := range byte(3 * maxCoordinators) {
		moved := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 1, i}), DefaultPort).String()
		known = trimCoordinators(append([]string{moved}, known...))
		if known[0] != moved || known[len(known)-1] != "grid.example:7745" || len(known) > maxCoordinators+1 {
			t.Fatalf("after move %d: %v", i, known)
		}
	}
}
