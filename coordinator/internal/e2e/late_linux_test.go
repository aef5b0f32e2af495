package e2e_test

import (
	"testing"

	"idlegrid/jobs/testenv"
)

// TestNetworkComesLate: a PC whose agent begins before the network is up, with nothing but a bridge of virtual machines, is in
// the pool once it can be reached.
func TestNetworkComesLate(t *testing.T) {
	testenv.Slow(t)
	n := newInternet(t)
	g := emptyGrid(t, patience)
	g.coordinator.flags = append(g.coordinator.flags, "--listen", testHost+":0")
	g.coordinator.start()
	g.must("gridctl", "login", g.token("--role", "submitter", "--owner", alice))
	const addr = "198.18.1.10"
	pc, host := g.daemon("gridagent", "agent1", "--listen", ":7745"), n.addHost(addr)
	g.must("gridagent", "join", "--state", pc.state, g.token("--class", always))
	pc.on = host.command
	n.ip("-n", host.netns, "addr", "add", "172.17.0.1/16", "dev", "lo")
	n.ip("-n", host.netns, "route", "del", testRange)
	pc.start()
	if at := pc.addresses().Grid; at != "127.0.0.1:7745" {
		t.Errorf("without a network it calls itself reachable at %s", at)
	}
	n.ip("-n", host.netns, "route", "add", testRange, "dev", host.link, "src", addr)
	g.awaitSeen(1, g.coordinator)
	if at := pc.addresses().Grid; at != addr+":7745" {
		t.Errorf("it is at %s, expected %s", at, addr)
	}
}
