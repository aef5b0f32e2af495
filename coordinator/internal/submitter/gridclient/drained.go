package gridclient

import (
	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

// drainedAgents returns the agents that could keep records and blobs if they were not draining, ranked for a key. They take
// nothing new, but still serve what they have.
func drainedAgents(key []byte, members []peer.Member) []peer.Member {
	var drained []peer.Member
	for _, m := range members {
		if m.Draining {
			m.Draining = false
			drained = append(drained, m)
		}
	}
	drained = peer.Rank(key, drained, len(drained))
	for i := range drained {
		drained[i].Draining = true
	}
	return drained
}

// recordSources returns whom to ask about a shard, and how many answers are enough. Those are two of its stewards. A pool without
// stewards has all its drained agents asked, because any of them may have been the last steward.
func recordSources(shard jobs.ShardID, members []peer.Member) (from []peer.Member, enough int) {
	if HasStewards(members) {
		return peer.Stewards(shard, members), 2
	}
	from = drainedAgents(shard.Job[:], members)
	return from, len(from)
}
