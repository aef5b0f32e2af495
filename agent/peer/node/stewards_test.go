package node

import (
	"slices"
	"testing"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

func TestStewardCheck(t *testing.T) {
	coordinator, shard := peer.Member{ID: jobs.AgentID{200}, Role: peer.Coordinator}, jobs.ShardID{Job: jobs.JobID{1}}
	members := []peer.Member{coordinator}
	for i := range byte(100) {
		members = append(members, peer.Member{ID: jobs.AgentID{i}, Role: peer.Agent, Class: peer.Office, Reachable: true})
	}
	ranked := peer.StewardCandidates(shard, members, probedCandidates)
	self := ranked[5]
	check := newStewardCheck(self.ID, []jobs.ShardID{shard}, slices.Clone(members))
	if len(check.probed) != probedCandidates || !slices.Contains(check.probed, coordinator) || slices.Contains(check.probed, self) {
		t.Errorf("probed: %v", check.probed)
	}
	for name, c := range map[string]struct {
		silent []peer.Member
		want   bool
	}{
		"the first steward":            {ranked[:1], false},
		"one steward and all the rest": {ranked[2:], false},
		"two stewards":                 {ranked[1:3], true},
		"all stewards":                 {ranked[:3], true},
	} {
		if got := check.lacksStewards(c.silent); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
