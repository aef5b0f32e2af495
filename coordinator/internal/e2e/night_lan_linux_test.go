package e2e_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"idlegrid/jobs/testenv"
)

const (
	// The coordinator and the submitter are in homeSubnet.
	homeSubnet = 1
	farSubnet  = 2
	// firstHostNumber is the last byte of the first host's address.
	firstHostNumber = 11
	// lanAdapter is each host's interface. The name must not exist outside, because /sys shows the test machine's interfaces.
	lanAdapter = "officelan"
)

var lanCount atomic.Int32

// lan is two Ethernet subnets and a router that forwards no broadcasts. All of it is inside network namespaces of its own.
type lan struct {
	t      testing.TB
	router string // the namespace with the bridges
	hosts  int
}

// lanHost is a namespace with one interface.
type lanHost struct {
	host
	mac     net.HardwareAddr
	gateway string
}

func newLAN(t testing.TB) *lan {
	t.Helper()
	testenv.Root(t)
	l := &lan{t: t, router: fmt.Sprintf("night%d-%d", os.Getpid(), lanCount.Add(1))}
	l.addNamespace(l.router)
	for _, subnet := range []byte{homeSubnet, farSubnet} {
		l.must(ipBatch(l.router, fmt.Sprintf("link add br%d up type bridge\naddr add 198.18.%[1]d.1/24 dev br%[1]d", subnet)))
	}
	l.must(inNamespace(l.router, func() error { return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0) }))
	return l
}

// newGrid starts a grid for native jobs, without agents. It also returns the host of the coordinator and the submitter.
func (l *lan) newGrid(timeout time.Duration) (*grid, *lanHost) {
	l.t.Helper()
	g, server := emptyGrid(l.t, timeout), l.addHost(homeSubnet)
	g.needSandbox()
	g.submitFrom(server)
	g.coordinator.on = server.command
	g.coordinator.flags = []string{"--listen", server.addr.String() + ":4780"}
	g.coordinator.start()
	g.must("gridctl", "login", g.token("--role", "submitter", "--owner", alice))
	return g, server
}

// submitFrom moves the submitter's commands and the test's own connections to a host.
func (g *grid) submitFrom(h *lanHost) {
	g.on = h.command
	g.dial = func(ctx context.Context, address string) (conn net.Conn, err error) {
		err = inNamespace(h.netns, func() error {
			conn, err = new(net.Dialer).DialContext(ctx, "tcp", address)
			return err
		})
		return conn, err
	}
}

func (l *lan) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *lan) addNamespace(name string) {
	l.t.Helper()
	l.must(ipBatch("", "netns add "+name))
	l.t.Cleanup(func() {
		if err := ipBatch("", "netns del "+name); err != nil {
			l.t.Error(err)
		}
	})
	l.must(ipBatch(name, "link set lo up"))
}

func (l *lan) addHost(subnet byte) *lanHost {
	l.t.Helper()
	l.hosts++
	number := byte(firstHostNumber - 1 + l.hosts)
	h := &lanHost{
		host: host{addr: netip.AddrFrom4([4]byte{198, 18, subnet, number}), netns: fmt.Sprintf("%s-%d", l.router, number)},
		mac:  macOf(subnet, number), gateway: fmt.Sprintf("198.18.%d.1", subnet),
	}
	l.addNamespace(h.netns)
	l.must(ipBatch(l.router, fmt.Sprintf("link add port%d up master br%d type veth peer name %s address %s netns %s", number, subnet, lanAdapter, h.mac, h.netns)))
	l.must(h.connect())
	return h
}

func macOf(subnet, number byte) net.HardwareAddr { return net.HardwareAddr{2, 0, 0, 0, subnet, number} }

// setCut drops all of a host's traffic at the switch, or ends that. The host keeps its link and its address.
func (l *lan) setCut(h *lanHost, cut bool) {
	l.t.Helper()
	subnet, number := h.addr.As4()[2], h.addr.As4()[3]
	bridge := fmt.Sprint("master br", subnet)
	if cut {
		bridge = "nomaster"
	}
	l.must(ipBatch(l.router, fmt.Sprintf("link set port%d %s", number, bridge)))
}

// move gives a host an address in another subnet. Only homeSubnet and farSubnet have a router.
func (l *lan) move(h *lanHost, subnet byte) {
	l.t.Helper()
	l.must(h.disconnect())
	h.addr, h.gateway = netip.AddrFrom4([4]byte{198, 18, subnet, h.addr.As4()[3]}), fmt.Sprintf("198.18.%d.1", subnet)
	l.setCut(h, subnet != homeSubnet && subnet != farSubnet)
	l.must(h.connect())
}

// connect gives the host its address.
func (h *lanHost) connect() error {
	return ipBatch(h.netns, fmt.Sprintf("link set %s up\naddr add %s/24 dev %[1]s\nroute add default via %[3]s", lanAdapter, h.addr, h.gateway))
}

// disconnect removes the host's address. It then answers nothing, but its interface still receives broadcasts.
func (h *lanHost) disconnect() error { return ipBatch(h.netns, "addr flush dev "+lanAdapter) }

// listen opens a packet socket, which receives the IPv4 packets that arrive at the host's interface.
func (h *lanHost) listen() (socket *os.File, err error) {
	err = inNamespace(h.netns, func() error {
		protocol := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_IP))
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, int(protocol))
		if err == nil {
			socket = os.NewFile(uintptr(fd), "packet socket")
		}
		return err
	})
	return socket, err
}

// magicPacketSender returns the source of an IPv4 packet if it has the Wake-on-LAN pattern for this host.
func (h *lanHost) magicPacketSender(packet []byte) (netip.Addr, bool) {
	if !bytes.Contains(packet, append(bytes.Repeat([]byte{0xff}, 6), bytes.Repeat(h.mac, 16)...)) {
		return netip.Addr{}, false
	}
	return netip.AddrFrom4([4]byte(packet[12:16])), true
}

// ipBatch runs commands of ip(8), one per line, in a namespace or, if that is empty, outside.
func ipBatch(namespace, commands string) error {
	cmd := exec.Command("ip", "-batch", "-")
	if namespace != "" {
		cmd = exec.Command("ip", "-n", namespace, "-batch", "-")
	}
	cmd.Stdin = strings.NewReader(commands + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v with %q: %w: %s", cmd.Args, commands, err, out)
	}
	return nil
}

// inNamespace calls f on a thread that is in a network namespace.
func inNamespace(name string, f func() error) error {
	runtime.LockOSThread()
	enter := func(namespace *os.File) error { return unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET) }
	outside, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	defer outside.Close()
	inside, err := os.Open("/run/netns/" + name)
	if err != nil {
		return err
	}
	defer inside.Close()
	if err := enter(inside); err != nil {
		return err
	}
	err = f()
	if leaving := enter(outside); leaving != nil {
		return errors.Join(err, leaving) // The thread stays locked, so that no other goroutine uses it.
	}
	runtime.UnlockOSThread()
	return err
}
