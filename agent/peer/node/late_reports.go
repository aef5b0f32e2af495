package node

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/backoff"
	gridv1 "idlegrid/proto/grid/v1"
)

// maxDeliveryPause bounds the pause after a delivery that has changed nothing. The pause doubles from archiveEvery.
const maxDeliveryPause = 2 * time.Hour

// lateReports delivers the stored reports that their job's tally lacks. They go to the shard's current stewards, which
// add the keepers' reports and ask for a recount.
type lateReports struct {
	node     *Node
	attempts map[records.Mismatch]deliveryAttempt

	// These belong to one call of deliver.
	members []peer.Member
	failed  map[jobs.AgentID]error // peers that are not called again
}

type deliveryAttempt struct {
	due   time.Time
	pause time.Duration
}

// deliver works on all mismatches that are due.
func (l *lateReports) deliver(ctx context.Context) error {
	ctx, cancel := withArchiveTimeout(ctx)
	defer cancel()
	l.members, l.failed = l.node.Members(), map[jobs.AgentID]error{}
	err := l.eachDue(func(m records.Mismatch) error {
		if m.OnlyWorked && !l.isSteward(m.Shard) {
			return nil
		}
		tally, err := l.node.Store.Query().ShardTally(m.Shard)
		if err != nil {
			return err
		}
		l.syncWithEach(ctx, records.Keepers(tally.GetKeepers(), l.members), m.Shard, records.Both)
		return nil
	})
	if err == nil {
		err = l.giveToStewards(ctx)
	}
	return errors.Join(append(slices.Collect(maps.Values(l.failed)), err)...)
}

// giveToStewards syncs the reports that still differ. If this agent is a steward, it then asks for a recount.
func (l *lateReports) giveToStewards(ctx context.Context) error {
	coordinator := slices.IndexFunc(l.members, func(m peer.Member) bool { return m.Role == peer.Coordinator })
	return l.eachDue(func(m records.Mismatch) error {
		stewards, dir := peer.Stewards(m.Shard, l.members), records.Offering
		if l.isSteward(m.Shard) {
			dir = records.Both
		}
		l.syncWithEach(ctx, stewards, m.Shard, dir)
		if dir == records.Both && m.Stored > m.Counted && coordinator >= 0 {
			if err := l.node.requestRecount(ctx, l.members[coordinator], m.Shard.Job); err != nil {
				return err
			}
		}
		pause := backoff.Doubling{First: archiveEvery, Max: maxDeliveryPause}.Next(l.attempts[m].pause)
		l.attempts[m] = deliveryAttempt{time.Now().Add(pause), pause}
		return nil
	})
}

// eachDue visits the mismatches that are new or have changed, or whose pause is over.
func (l *lateReports) eachDue(visit func(records.Mismatch) error) error {
	list, err := l.node.Store.Mismatches()
	if err != nil {
		return err
	}
	earlier := l.attempts
	l.attempts = map[records.Mismatch]deliveryAttempt{}
	for _, m := range list {
		if l.attempts[m] = earlier[m]; err == nil && !time.Now().Before(earlier[m].due) {
			err = visit(m)
		}
	}
	return err
}

func (l *lateReports) isSteward(shard jobs.ShardID) bool {
	return slices.ContainsFunc(peer.Stewards(shard, l.members), func(m peer.Member) bool { return m.ID == l.node.ID() })
}

func (l *lateReports) syncWithEach(ctx context.Context, peers []peer.Member, shard jobs.ShardID, dir records.Direction) {
	for _, m := range peers {
		if m.ID != l.node.ID() && l.failed[m.ID] == nil {
			_, l.failed[m.ID] = l.node.sync(ctx, m, errand{records.Scope{Shard: shard, Reports: true}, dir})
		}
	}
}

func (n *Node) requestRecount(ctx context.Context, coordinator peer.Member, job jobs.JobID) error {
	return n.callPeer(ctx, coordinator, func(ctx context.Context, conn grpc.ClientConnInterface) error {
		_, err := gridv1.NewArchiverClient(conn).Recount(ctx, &gridv1.RecountRequest{Job: job[:]})
		return err
	})
}
