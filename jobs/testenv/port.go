package testenv

import (
	"errors"
	"math/rand/v2"
	"net"
	"strconv"
	"testing"
)

// ReservePort listens on one loopback port with both TCP and UDP, until the test ends. The port is below 32768, where the systems'
// ephemeral ports begin, so other tests' connections and listeners do not take a socket's place after the test has closed it.
func ReservePort(t testing.TB) (net.Listener, net.PacketConn) {
	t.Helper()
	var failures error
	for range 20 {
		// The choice ignores the test's seed, because concurrent runs with one seed need different ports.
		address := "127.0.0.1:" + strconv.Itoa(20000+rand.N(12768))
		tcp, err := net.Listen("tcp", address)
		if err != nil {
			failures = errors.Join(failures, err)
			continue
		}
		udp, err := net.ListenPacket("udp", address)
		if err != nil {
			failures = errors.Join(failures, err, tcp.Close())
			continue
		}
		t.Cleanup(func() { _, _ = tcp.Close(), udp.Close() }) // The test may have closed them already.
		return tcp, udp
	}
	t.Fatalf("found no free port: %v", failures)
	return nil, nil
}
