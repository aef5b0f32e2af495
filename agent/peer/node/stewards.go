package node

import (
	"context"
	"maps"
	"slices"
	"sync"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/lists"
)

// probedCandidates is how many agents at the top of a shard's ranking are probed with its stewards. If 60 % of the pool are off, these
// usually include three that are on.
const probedCandidates = 16

// stewardChecks is the set of shards whose stewards are to be probed.
type stewardChecks struct {
	due chan struct{}

	mu     sync.Mutex
	shards map[jobs.ShardID]bool
}

// CheckStewards has a shard's stewards probed in the background, because one of them seems to be off. If most of them are, they and the
// silent agents behind them in the ranking leave Members at once. Gossip takes minutes to find many PCs that have lost power together.
func (n *Node) CheckStewards(shard jobs.ShardID) {
	c := &n.stewardChecks
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shards[shard] = true
	await.Wake(c.due)
}

func (c *stewardChecks) take() []jobs.ShardID {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer clear(c.shards)
	return slices.Collect(maps.Keys(c.shards))
}

func (n *Node) keepCheckingStewards(ctx context.Context) {
	for await.Next(ctx, n.stewardChecks.due) {
		g := n.gossip.Load()
		check := newStewardCheck(n.ID(), n.stewardChecks.take(), n.Members())
		silent := g.Probe(ctx, check.probed, func(silent []peer.Member) bool { return !check.lacksStewards(silent) })
		if check.lacksStewards(silent) && len(silent) < len(check.probed) { // If no agent answers, the fault is most likely here.
			n.log.Info("most stewards of a job do not answer; turning to the next agents", "probed", len(check.probed), "silent", len(silent))
			g.Exclude(silent)
		}
	}
}

// stewardCheck is one probe of the stewards of some shards.
type stewardCheck struct {
	stewards [][]peer.Member // by shard
	probed   []peer.Member   // the shards' candidates, without this peer
}

func newStewardCheck(self jobs.AgentID, shards []jobs.ShardID, members []peer.Member) (c stewardCheck) {
	isCandidate := map[jobs.AgentID]bool{}
	for _, shard := range shards {
		ranked := peer.StewardCandidates(shard, members, probedCandidates)
		c.stewards = append(c.stewards, ranked[:min(len(ranked), peer.Copies)])
		for _, m := range ranked {
			isCandidate[m.ID] = true
		}
	}
	c.probed = slices.DeleteFunc(members, func(m peer.Member) bool { return m.ID == self || !isCandidate[m.ID] })
	return c
}

// lacksStewards reports whether at least two stewards of a shard are silent, so that no report can become durable. A single one may
// only be slow, and workers fail over from it by themselves.
func (c stewardCheck) lacksStewards(silent []peer.Member) bool {
	isSilent := func(m peer.Member) bool { return slices.Contains(silent, m) }
	return slices.ContainsFunc(c.stewards, func(stewards []peer.Member) bool { return lists.Count(stewards, isSilent) >= 2 })
}
