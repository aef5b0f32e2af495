package gridclient

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/program"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// wakeTimeout bounds one wait for sleeping PCs. It allows for a second choice of PCs if the first ones do not answer.
	wakeTimeout = 3 * time.Minute
	wakePoll    = 2 * time.Second

	// OfflineRemedy explains what happens to results that are on absent PCs.
	OfflineRemedy = "gridctl results wakes those PCs if it can, and otherwise needs them to be switched on; " +
		"with a store-only agent (gridagent join --store-only), results are always available"
)

// sleepers is a client's state concerning sleeping PCs.
type sleepers struct {
	waking, offline sync.Once // each message is shown once
	backoff         wakeBackoff
	missingBlobs    atomic.Int32 // fetches that are waiting for PCs
}

func (g *Client) noteSleepers(once *sync.Once, text string) {
	if g.options.OnSleepers != nil {
		once.Do(func() { g.options.OnSleepers(text) })
	}
}

type withoutWakingKey struct{}

// WithoutWaking returns a context in which reads use only the agents that are awake. It is for views of a job's state, whose
// details are not worth waking a PC.
func WithoutWaking(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutWakingKey{}, true)
}

func mayWake(ctx context.Context) bool { return ctx.Value(withoutWakingKey{}) == nil }

// dataOffline reports whether absent PCs keep data of any job. Without such PCs, nothing in this file makes a call.
func (g *Client) dataOffline() bool { return g.pool.Load().dataOffline }

// requestWake asks the coordinator to wake the PCs that keep a job's data, and reports whether any is on its way. A coordinator
// that is off wakes none. If holders are given, they are preferred to all other PCs with files of the job.
func (g *Client) requestWake(ctx context.Context, goal wakeGoal, holders []jobs.AgentID) bool {
	if !mayWake(ctx) || g.sleepers.backoff.paused(goal, time.Now()) {
		return false
	}
	req := &gridv1.WakeForJobRequest{Job: goal.shard.Job[:], Files: goal.kind == goalFiles}
	for _, id := range holders {
		req.Holders = append(req.Holders, id[:])
	}
	var reply *gridv1.WakeForJobReply
	err := g.CallCoordinator(ctx, "waking PCs", func(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
		reply, err = gridv1.NewNightClient(conn).WakeForJob(ctx, req)
		return err
	})
	if err != nil || reply.GetWaking() == 0 {
		return false
	}
	g.sleepers.backoff.woke(goal, time.Now())
	g.noteSleepers(&g.sleepers.waking, "waking the PCs that keep the results; that usually takes less than a minute")
	return true
}

// wakeUntil wakes the PCs that keep a job's data, and waits until arrived reports success or no more PCs are on their way.
func (g *Client) wakeUntil(ctx context.Context, goal wakeGoal, holders []jobs.AgentID, arrived func() bool) {
	for deadline := time.Now().Add(wakeTimeout); g.dataOffline() && time.Now().Before(deadline); {
		if g.sleepers.missingBlobs.Load() > 1 {
			holders = nil // A download needs most PCs, and would be slow if it woke them three at a time.
		}
		if !g.requestWake(ctx, goal, holders) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(wakePoll):
		}
		if g.refreshPool(ctx, wakePoll/2) == nil && arrived() { // If no peer answers, the next request ends the wait.
			g.sleepers.backoff.reached(goal)
			return
		}
	}
}

// awaitRecords wakes the PCs that keep reports of a shard which its stewards lack, and waits for those reports. It returns the
// number of finished units whose reports are still missing.
func (g *Client) awaitRecords(ctx context.Context, shard jobs.ShardID) (offline uint64) {
	complete := func() bool {
		offline = g.standing(ctx, shard).reply.GetOffline()
		return offline == 0
	}
	if g.dataOffline() && !complete() {
		g.wakeUntil(ctx, wakeGoal{shard, goalRecords}, nil, complete)
	}
	return offline
}

// RequireRecords wakes the PCs that keep reports of some jobs which their stewards lack. It fails if any reports stay missing.
func (g *Client) RequireRecords(ctx context.Context, list ...records.Job) error {
	var offline uint64
	for _, job := range list {
		for _, shard := range shardsOf(job, 0, job.Manifest.Units) {
			offline += g.awaitRecords(ctx, shard)
		}
	}
	if offline == 0 || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return errOffline(ctx, offline)
}

// errOffline explains that the reports of finished units are on absent PCs.
func errOffline(ctx context.Context, units uint64) error {
	if !mayWake(ctx) {
		return jobs.Errorf(jobs.Unavailable, "%s", offlineText(units))
	}
	return jobs.WithHint(jobs.Errorf(jobs.Unavailable, "%s", unreachableText(units)),
		"gridctl results --wait waits for them; with the policy key wake, a PC that no packet reaches wakes by its timer within an hour")
}

func offlineText(units uint64) string {
	return fmt.Sprintf("the results of %s are on PCs that are asleep or off", program.Count(units, "finished unit"))
}

func unreachableText(units uint64) string {
	return offlineText(units) + ", and the grid cannot wake them now; try again when they are on"
}

// fetchWaking calls fetch, which reads a blob of a job from the current members. If that fails, it wakes the PCs that keep the
// job's files, and tries again whenever more of them have joined. report names the blob, or is zero.
func (g *Client) fetchWaking(ctx context.Context, job jobs.JobID, report ledger.ReportRef, fetch func() error) error {
	members := g.Members()
	err := fetch()
	if err == nil || ctx.Err() != nil || IsLocalError(err) {
		return err
	}
	retry := func() bool {
		if !anyNew(g.Members(), members) {
			return false
		}
		members = g.Members()
		err = fetch()
		return err == nil
	}
	if g.refreshPool(ctx, RefreshEvery) == nil && !retry() { // Otherwise the first error explains enough.
		g.sleepers.missingBlobs.Add(1)
		defer g.sleepers.missingBlobs.Add(-1)
		g.wakeUntil(ctx, wakeGoal{jobs.ShardID{Job: job}, goalFiles}, g.receiptsOf(report.ID), retry)
	}
	return err
}

// OfflineKeepers returns the absent PCs that claim to have seen units of a job finished. The coordinator names them only to an
// operator.
func (g *Client) OfflineKeepers(ctx context.Context, job records.Job) (keepers []jobs.AgentID) {
	for _, shard := range shardsOf(job, 0, job.Manifest.Units) {
		for _, raw := range g.offlineSummary(ctx, shard).GetOfflineKeepers() {
			if id, err := jobs.KeyIDFromBytes(raw); err == nil && !slices.Contains(keepers, id) {
				keepers = append(keepers, id)
			}
		}
	}
	return keepers
}

// offlineSummary returns a shard's counts according to the notices of absent PCs, or nil if there are none.
func (g *Client) offlineSummary(ctx context.Context, shard jobs.ShardID) (reply *gridv1.SummaryReply) {
	if !g.dataOffline() {
		return nil
	}
	err := g.CallCoordinator(ctx, "progress", func(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
		reply, err = gridv1.NewNightClient(conn).Progress(ctx, &gridv1.SummaryRequest{Shard: records.ShardToProto(shard)})
		return err
	})
	if err != nil {
		return nil // The shard's state stays unknown.
	}
	return reply
}

// anyNew reports whether an agent can supply data now that could not before.
func anyNew(now, before []peer.Member) bool {
	return slices.ContainsFunc(now, func(m peer.Member) bool {
		return !slices.ContainsFunc(before, func(old peer.Member) bool { return old.ID == m.ID && old.Reachable == m.Reachable })
	})
}
