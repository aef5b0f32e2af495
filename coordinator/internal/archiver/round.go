package archiver

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/steward"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// round counts jobs with one view of the pool.
type round struct {
	Options
	members []peer.Member
	hung    map[jobs.AgentID]bool // not waited for again
}

// archive signs and stores the tallies of the jobs whose stewards agree.
func (r round) archive(ctx context.Context, list []records.Job) error {
	var offers []records.WithChains
	for _, job := range list {
		old, err := r.Store.Query().Tally(job.ID)
		if err != nil {
			return err
		}
		tally := r.countJob(ctx, job, old)
		if tally == nil || proto.Equal(tally, old) {
			continue
		}
		offer, err := records.SignTally(tally, r.Identity())
		if err != nil {
			return err
		}
		offers = append(offers, offer)
		if old != nil {
			r.sendToKeepers(ctx, tally, offer)
		}
	}
	_, refused, err := r.Store.Add(ctx, offers, false)
	for _, refusal := range refused {
		err = errors.Join(err, errors.New(refusal.Reason))
	}
	return err
}

// sendToKeepers gives a recount to the agents that clients ask. The others fetch it when they sync their archives.
func (r round) sendToKeepers(ctx context.Context, tally *gridv1.Tally, offer records.WithChains) {
	var keepers [][]byte
	for _, shard := range tally.GetShards() {
		keepers = append(keepers, shard.GetKeepers()...)
	}
	for _, m := range records.Keepers(keepers, r.members) {
		if r.hung[m.ID] {
			continue
		}
		if err := r.send(ctx, m, offer); err != nil {
			r.hung[m.ID] = errors.Is(err, context.DeadlineExceeded)
			r.Log.Debug("cannot send a recount", "keeper", m.ID, "err", err)
		}
	}
}

func (r round) send(ctx context.Context, to peer.Member, offer records.WithChains) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	conn, err := r.Dial(to.Address, to.ID)
	if err == nil {
		_, err = records.Push(ctx, conn, []records.WithChains{offer}, false)
	}
	return err
}

// countJob returns a job's tally, or nil if a shard cannot be counted. A shard keeps its part of the old tally, which may be nil,
// unless its stewards have more reports.
func (r round) countJob(ctx context.Context, job records.Job, old *gridv1.Tally) *gridv1.Tally {
	tally := &gridv1.Tally{Job: job.ID[:], Archived: cmp.Or(old.GetArchived(), time.Now().Unix())}
	for n := range job.Manifest.Shards() {
		count := r.countShard(ctx, jobs.ShardID{Job: job.ID, Shard: n})
		if old != nil && count.GetReports() <= old.GetShards()[n].GetReports() {
			count = old.GetShards()[n]
		}
		if count == nil {
			return nil
		}
		tally.Shards = append(tally.Shards, count)
	}
	return tally
}

// countShard returns the count of most of a shard's stewards, or nil. So no steward that lies or lags decides alone.
func (r round) countShard(ctx context.Context, shard jobs.ShardID) *gridv1.ShardTally {
	stewards := peer.Stewards(shard, r.members)
	counts := make([]*gridv1.ShardTally, len(stewards))
	for i, m := range stewards {
		if r.hung[m.ID] {
			continue
		}
		var err error
		if counts[i], err = r.ask(ctx, shard, m); err != nil {
			r.hung[m.ID] = errors.Is(err, context.DeadlineExceeded)
			r.Log.Debug("a steward does not count its reports", "shard", shard, "steward", m.ID, "err", err)
		}
	}
	for _, count := range counts {
		var keepers []peer.Member
		for i, other := range counts {
			if count != nil && proto.Equal(count, other) {
				keepers = append(keepers, stewards[i])
			}
		}
		if 2*len(keepers) > len(stewards) {
			count.Keepers = r.keeperIDs(shard, keepers)
			return count
		}
	}
	return nil
}

// keeperIDs adds an always-on agent to keepers that have none, so that the reports stay readable at night.
func (r round) keeperIDs(shard jobs.ShardID, keepers []peer.Member) (ids [][]byte) {
	isServer := func(m peer.Member) bool { return m.Class == peer.AlwaysOn }
	if !slices.ContainsFunc(keepers, isServer) {
		servers := peer.Stewards(shard, slices.DeleteFunc(slices.Clone(r.members), func(m peer.Member) bool { return !isServer(m) }))
		keepers = append(keepers, servers[:min(1, len(servers))]...)
	}
	for _, m := range keepers {
		ids = append(ids, m.ID[:])
	}
	return ids
}

func (r round) ask(ctx context.Context, shard jobs.ShardID, m peer.Member) (*gridv1.ShardTally, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	conn, err := r.Dial(m.Address, m.ID)
	if err != nil {
		return nil, err
	}
	reply, err := gridv1.NewStewardClient(conn).Summary(ctx, &gridv1.SummaryRequest{Shard: records.ShardToProto(shard), Count: true})
	if err != nil {
		return nil, err
	}
	if _, err := steward.AccountFromProto(reply.GetCount().GetAccount()); err != nil {
		return nil, err
	}
	return reply.GetCount(), nil
}
