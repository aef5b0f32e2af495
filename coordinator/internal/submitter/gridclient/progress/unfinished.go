package progress

import (
	"context"
	"fmt"
	"slices"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/steward"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// Unfinished is a steward's list of a shard's open units.
type Unfinished struct {
	Units []*gridv1.UnfinishedUnit
	Total uint64 // including those that are not listed
}

// UnfinishedUnits lists at most so many of a shard's open units, those with the longest run times first.
func (t *Tracker) UnfinishedUnits(ctx context.Context, job records.Job, shard uint32, most int) (list Unfinished, _ error) {
	id := jobs.ShardID{Job: job.ID, Shard: shard}
	reply, err := t.leasingSummary(ctx, id, &gridv1.SummaryRequest{UnfinishedUnits: uint32(most)})
	if err != nil {
		return list, fmt.Errorf("list the unfinished units of job %s: %w", job.ID.Short(), err)
	}
	list.Total, _, _ = steward.ShownCounts(reply)
	list.Units = reply.GetUnfinishedUnits()
	list.Units = list.Units[:min(uint64(len(list.Units)), uint64(most), list.Total)]
	if slices.ContainsFunc(list.Units, func(u *gridv1.UnfinishedUnit) bool { return u.GetUnit() >= job.Manifest.Units }) {
		return Unfinished{}, jobs.Errorf(jobs.Internal, "a steward lists a unit that job %s does not have", job.ID.Short())
	}
	return list, nil
}

// leasingSummary asks the first of a shard's stewards that answers, which is the one that grants the leases. It sets req.Shard.
func (t *Tracker) leasingSummary(ctx context.Context, shard jobs.ShardID, req *gridv1.SummaryRequest) (reply *gridv1.SummaryReply, err error) {
	req.Shard = records.ShardToProto(shard)
	err = jobs.Errorf(jobs.Unavailable, "no agent is online")
	for _, from := range peer.Stewards(shard, t.conn.Members()) {
		reply, err = t.conn.Ask(ctx, from, gridv1.NewStewardClient, gridv1.StewardClient.Summary, req)
		if err == nil {
			break
		}
	}
	return reply, err
}

// maxListedShards bounds the shards whose leases LeasedUnits lists.
const maxListedShards = 64

// LeasedUnits returns the first units of a manifest that are leased now, according to the first steward of each shard that answers.
func (t *Tracker) LeasedUnits(ctx context.Context, job records.Job) (list []*gridv1.LentUnit) {
	for n := uint32(0); n < min(job.Manifest.Shards(), maxListedShards) && len(list) < steward.MaxLentUnits; n++ {
		most := steward.MaxLentUnits - len(list)
		if reply, err := t.leasingSummary(ctx, jobs.ShardID{Job: job.ID, Shard: n}, &gridv1.SummaryRequest{LentUnits: uint32(most)}); err == nil {
			list = append(list, reply.GetLentUnits()[:min(len(reply.GetLentUnits()), most)]...)
		}
	}
	return list
}
