package node

import (
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
)

// serverGrace is how long a result may be missing before it is recomputed, unless a PC that is off may have it. An always-on
// agent that is only rebooting is back by then.
const serverGrace = 15 * time.Minute

// reopenLost makes the units of a shard open again whose results no agent has any more. Each steward decides this for itself
// and stores nothing, so the decision is undone if a copy turns up. A wrong decision only costs a second run.
func (r *repairer) reopenLost(shard jobs.ShardID, s *shardCopies) {
	reports := map[jobs.Digest]bool{}
	for _, c := range s.blobs {
		if c.claim.Kind != blobs.Pack {
			continue
		}
		switch {
		case slices.ContainsFunc(c.holders, r.isMember):
			c.missingSince, c.lost = time.Time{}, false
			continue
		case c.missingSince.IsZero():
			c.missingSince = time.Now()
		}
		if c.lost = c.lost || r.isLost(c); c.lost {
			for _, id := range c.reports {
				reports[id] = true
			}
		}
	}
	if reopened := r.node.Store.SetUnavailable(shard, reports); reopened > 0 {
		r.node.log.Warn("all copies of some results are lost, recomputing their units", "shard", shard, "units", reopened)
	}
}

// isLost reports whether a pack that no member of the pool is known to have is not worth waiting for.
func (r *repairer) isLost(c *copies) bool {
	absent := slices.DeleteFunc(slices.Clone(c.holders), r.node.Revocations().Has)
	if len(absent) == 0 && !c.unanswered { // every agent has answered that it has no copy
		return true
	}
	isAbsentPC := func(m peer.Member) bool { return m.Class != peer.AlwaysOn && slices.Contains(absent, m.ID) }
	return time.Since(c.missingSince) >= serverGrace && !slices.ContainsFunc(r.lately, isAbsentPC)
}

// isMember reports whether an agent is in the pool. Unlike isHere it includes one that is draining, which still serves blobs.
func (r *repairer) isMember(id jobs.AgentID) bool {
	_, member := r.boots[id]
	return member
}
