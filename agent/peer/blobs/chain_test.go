package blobs

import (
	"slices"
	"testing"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

func TestChainOrder(t *testing.T) {
	const home, branch, other = "10.0.0.2:1", "10.0.1.2:1", "10.0.2.2:1"
	c := &Client{Address: func() string { return "10.0.0.1:1" }}
	for name, test := range map[string]struct {
		holders []string
		source  string
		inUse   int // a position, from 1
		want    []byte
	}{
		"the coordinator's subnet first": {[]string{branch, home, branch}, "", 0, []byte{1, 0, 2}},
		"each subnet in one piece":       {[]string{branch, other, branch}, "", 0, []byte{0, 2, 1}},
		"the source's subnet first":      {[]string{home, other, branch}, branch, 0, []byte{2, 0, 1}},
		"a PC in use last":               {[]string{home, branch, home}, "", 1, []byte{2, 1, 0}},
	} {
		var holders []peer.Member
		for i, address := range test.holders {
			if holders = append(holders, peer.Member{ID: jobs.AgentID{byte(i)}, Address: address, Cores: 1}); i+1 == test.inUse {
				holders[i].Cores = 0
			}
		}
		var got []byte
		for _, m := range c.chainOrder(holders, peer.Member{Address: test.source}) {
			got = append(got, m.ID[0])
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: %v, expected %v", name, got, test.want)
		}
	}
}

func TestPrefersDirect(t *testing.T) {
	for name, test := range map[string]struct {
		pcs, servers    int // The first three hold the blob.
		urgent, perUnit bool
	}{
		"a few PCs":                     {smallPool, 0, true, true},
		"many PCs":                      {smallPool + 1, 0, true, false},
		"a server among the holders":    {2, 1, false, false},
		"a server that is not a holder": {3, 1, true, false},
	} {
		agents := func(class peer.Class, n int) []peer.Member {
			return slices.Repeat([]peer.Member{{Role: peer.Agent, Class: class, Reachable: true}}, n)
		}
		all := slices.Concat(agents(peer.Office, test.pcs), agents(peer.AlwaysOn, test.servers), []peer.Member{{Role: peer.Coordinator}})
		urgent, perUnit := prefersDirect(all[:peer.Copies], all, true), prefersDirect(all[:peer.Copies], all, false)
		if urgent != test.urgent || perUnit != test.perUnit {
			t.Errorf("%s: %t for an urgent blob, %t for another", name, urgent, perUnit)
		}
	}
}
