package download

import (
	"fmt"
	"slices"
	"testing"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

func TestPackSources(t *testing.T) {
	for agents, asked := range map[int]int{40: 40, 1000: 65} {
		pool := []peer.Member{{ID: jobs.AgentID{1}, Role: peer.Coordinator, Reachable: true}}
		for n := range agents - 1 {
			pool = append(pool, peer.Member{ID: jobs.AgentID(jobs.DigestOf(fmt.Append(nil, n))), Role: peer.Agent, Class: peer.Office, Reachable: true})
		}
		d, author := jobs.DigestOf(nil), peer.Member{ID: jobs.AgentID{2}, Role: peer.Agent, Class: peer.Office}
		ranked := peer.Holders(d, pool, len(pool))
		signer := ranked[len(ranked)-1].ID // It became a holder when the pool was smaller.
		var got []jobs.AgentID
		for _, m := range packSources(jobs.AgentID{3}, d, append(pool, author), []jobs.AgentID{signer, author.ID, {}}) {
			if slices.Contains(got, m.ID) || m.Role == peer.Coordinator {
				t.Errorf("%d agents: %+v is a repeated or useless source", agents, m)
			}
			got = append(got, m.ID)
		}
		if len(got) != asked || got[0] != signer || !slices.Contains(got[:1+peer.Copies], ranked[0].ID) || got[asked-1] != author.ID {
			t.Errorf("%d agents: expected %d sources, from the signer and the assigned holders to the unreachable author: %v", agents, asked, got)
		}
	}
}

func TestDrainedAgentsAreTheLastSources(t *testing.T) {
	var members []peer.Member
	for i := range byte(5) {
		members = append(members, peer.Member{ID: jobs.AgentID{i + 1}, Role: peer.Agent, Class: peer.AlwaysOn, Reachable: true, Draining: i > 0})
	}
	if from := packSources(jobs.AgentID{}, jobs.Digest{}, members, nil); len(from) != 5 || from[0].ID != members[0].ID || !from[1].Draining {
		t.Errorf("sources of a blob: %+v", from)
	}
}
