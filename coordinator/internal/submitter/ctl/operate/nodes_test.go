package operate

import (
	"reflect"
	"testing"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

// TestNodes shows members in every state: of a machine with an owner nothing but what it offers.
func TestNodes(t *testing.T) {
	id := func(first byte) jobs.KeyID { return jobs.KeyID{first} }
	d, agents, cores := nodesData([]peer.Member{
		{ID: id(4), Role: peer.Agent, Class: peer.Laptop, Cores: 3, Version: 1},
		{ID: id(3), Role: peer.Agent, Class: peer.Office, Reachable: true, Version: 2},
		{ID: id(2), Role: peer.Agent, Class: peer.AlwaysOn, Reachable: true, Draining: true, Cores: 2, Version: 1},
		{ID: id(1), Role: peer.Coordinator, Reachable: true, Version: 1, Address: "192.0.2.1:7745"},
	})
	if agents != 3 || cores != 5 {
		t.Errorf("%d agents, %d cores, expected 3 and 5", agents, cores)
	}
	want := [][]string{
		{"ID", "ROLE", "CLASS", "CORES", "STATE", "PROTOCOL"},
		{"01000000", "coordinator", "-", "-", "ready", "1"},
		{"02000000", "agent", "always-on", "2", "draining", "1"},
		{"03000000", "agent", "office", "none", "ready", "2"},
		{"04000000", "agent", "laptop", "3", "unreachable", "1"},
	}
	for i, row := range d.Rows {
		if !reflect.DeepEqual(row[:d.Narrow], want[i]) {
			t.Errorf("row %d is %q, expected %q", i, row[:d.Narrow], want[i])
		}
	}
	if d.Rows[1][d.Narrow] != "192.0.2.1:7745" || len(d.Names) != 4 || d.Names[0] != id(1).String() {
		t.Errorf("wide has %q, names are %q", d.Rows[1], d.Names)
	}
}
