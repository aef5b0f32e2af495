package replica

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

// reopenLost reopens the units of a shard whose results no agent has any more. Each steward decides this for itself and stores
// nothing, so the decision is undone if a copy turns up. A wrong decision only costs a second run.
func (r *Repairer) reopenLost(shard jobs.ShardID, s *shardState) {
	reports := map[jobs.Digest]bool{}
	for _, b := range s.blobs {
		if b.Claim.Kind != blobs.Pack {
			continue
		}
		switch {
		case slices.ContainsFunc(b.holders, r.pool.isMember):
			b.missingSince, b.lost = time.Time{}, false
			continue
		case b.missingSince.IsZero():
			b.missingSince = time.Now()
		}
		if b.lost = b.lost || r.isLost(b); b.lost {
			for _, id := range b.reports {
				reports[id] = true
			}
		}
	}
	if reopened := r.Records.SetUnavailable(shard, reports); reopened > 0 {
		r.Log.Warn("all copies of some results are lost, recomputing their units", "shard", shard, "units", reopened)
	}
}

// isLost reports whether a pack that no member of the pool is known to have is not worth waiting for.
func (r *Repairer) isLost(b *blobState) bool {
	absent := slices.DeleteFunc(slices.Clone(b.holders), r.IsRevoked)
	if len(absent) == 0 && !b.unanswered { // Every agent has answered that it has no copy.
		return true
	}
	isAbsentPC := func(m peer.Member) bool { return m.Class != peer.AlwaysOn && absent.has(m.ID) }
	return time.Since(b.missingSince) >= serverGrace && !slices.ContainsFunc(r.pool.recent, isAbsentPC)
}
