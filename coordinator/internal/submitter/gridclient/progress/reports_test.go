package progress

import (
	"testing"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

func TestDrainedAgentsAreTheLastSources(t *testing.T) {
	var members []peer.Member
	for i := range byte(5) {
		members = append(members, peer.Member{ID: jobs.AgentID{i + 1}, Role: peer.Agent, Class: peer.AlwaysOn, Reachable: true, Draining: i > 0})
	}
	if from, _ := recordSources(jobs.ShardID{}, members); len(from) != 1 {
		t.Errorf("with a steward: %+v", from)
	}
	if from, enough := recordSources(jobs.ShardID{}, members[1:]); len(from) != 4 || enough != 4 {
		t.Errorf("without a steward: %d of %+v", enough, from)
	}
}
