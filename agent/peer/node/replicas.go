package node

import (
	"cmp"
	"context"

	"idlegrid/agent/internal/replica"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// RepairRate is the default limit on the average rate of repair, in bytes a second: a tenth of 100 Mbit/s.
const RepairRate = 5 << 18

// replicas holds the parts of package replica that run on a node.
type replicas struct {
	replicator   replica.Replicator
	janitor      *replica.Janitor
	repairer     *replica.Repairer
	rereplicator *replica.Rereplicator
}

// openReplicas requires the record store, the blob store and the blob client.
func (n *Node) openReplicas() {
	n.replicator = replica.Replicator{
		Env: replica.Env{
			Self: n.ID(), Members: n.Members, Local: n.Blobs,
			Policy: replica.Policy{Jobs: replica.StatesIn(n.Store, n.log), OnlySpares: !n.isAgent()},
			Peers:  n.Client, Health: &n.Client.Health, Log: n.log,
		},
		Budget: &replica.Budget{Rate: cmp.Or(n.o.RepairRate, RepairRate)},
	}
	n.janitor = replica.NewJanitor(replica.JanitorOptions{
		Replicator: n.replicator, Store: n.Blobs, IsCoordinator: !n.isAgent(), Busy: n.o.Busy, Free: n.o.Free, DiskError: n.Disk,
		ConfirmedTime: n.Store.ConfirmedTime,
	})
	n.repairer = replica.NewRepairer(replica.RepairerOptions{
		Replicator: n.replicator, Records: n.Store, Checkpoints: n.o.Saved,
		Boots:      func() map[jobs.AgentID]uint64 { return n.gossip.Load().Boots() },
		IsDraining: func() bool { return n.Draining() != "" },
		IsRevoked:  func(id jobs.AgentID) bool { return n.Revocations().Has(id) },
	})
	n.rereplicator = replica.NewRereplicator(n.replicator, n.Store)
	n.Blobs.MakeRoom = func(size int64) { n.janitor.MakeRoom(n.life, size) }
}

func (n *Node) isAgent() bool { return n.Identity().Caller().Role == peer.Agent }

// Mend replicates the pack of a stored report unless it has enough receipts, and returns all the report's receipts.
func (n *Node) Mend(ctx context.Context, id jobs.Digest) ([]record.Envelope, error) {
	return n.rereplicator.Rereplicate(ctx, id)
}

// CountedBlobs returns how well a shard's blobs were replicated at the last count. Only the shard's first steward has counts.
func (n *Node) CountedBlobs(shard jobs.ShardID) (peer.BlobCounts, bool) {
	return n.repairer.Counts(shard)
}

// NewHandover starts to hand this agent's blobs over to the rest of the pool. It is for package agent.
func (n *Node) NewHandover() *replica.Handover {
	return replica.NewHandover(n.replicator, n.Store.Notes)
}

// fetchFrom stores a blob from one member.
func (n *Node) fetchFrom(ctx context.Context, c blobs.Claim, b jobs.Blob, source jobs.AgentID) error {
	var from []peer.Member // The blob may be here already, so an unknown source is no error yet.
	if m, ok := n.Member(source); ok {
		from = append(from, m)
	}
	return n.Client.Fetch(ctx, c, b, from)
}
