package gridclient

import (
	"context"

	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/steward"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// maxListedShards bounds the shards whose leases LeasedUnits lists.
const maxListedShards = 64

// LeasedUnits returns the first units of a manifest that are leased now, according to the first steward of each shard that answers.
func (g *Client) LeasedUnits(ctx context.Context, job records.Job) (list []*gridv1.LentUnit) {
	for n := uint32(0); n < min(job.Manifest.Shards(), maxListedShards) && len(list) < steward.MaxLentUnits; n++ {
		most := steward.MaxLentUnits - len(list)
		if reply, err := g.leasingSummary(ctx, jobs.ShardID{Job: job.ID, Shard: n}, &gridv1.SummaryRequest{LentUnits: uint32(most)}); err == nil {
			list = append(list, reply.GetLentUnits()[:min(len(reply.GetLentUnits()), most)]...)
		}
	}
	return list
}
