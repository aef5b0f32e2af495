package agent

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/internal/harvest"
	"idlegrid/agent/internal/wake"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

// declineFor is about how long a PC declines a job because of a full disk or a fault of its own.
const declineFor = time.Hour

// workStates says which live jobs this PC declines, because waking it for them would be futile. Until busyUntil, that is all of
// them. The frozen units are counted only for a PC that is going to sleep, because they would show its owner's presence.
func (a *Agent) workStates(ctx context.Context, busyUntil time.Time, sleeping bool) (map[jobs.JobID]wake.JobState, error) {
	ids := lists.Map(a.node.Store.RunnableJobs(), func(job records.Job) jobs.JobID { return job.ID })
	found, err := a.worker.Obstacles(ctx, ids)
	if err != nil {
		return nil, err
	}
	states := map[jobs.JobID]wake.JobState{}
	for i, id := range ids {
		states[id] = refusalFor(a.mainObstacle(id, found[i]), found[i].Failing, busyUntil, time.Now())
	}
	if !sleeping {
		return states, nil
	}
	status, err := a.worker.Status(ctx)
	for _, unit := range status.Running {
		if state := states[unit.Job.ID]; unit.Frozen {
			state.Frozen++
			states[unit.Job.ID] = state
		}
	}
	return states, err
}

// refusalFor returns whether, and until when, a PC declines a job.
func refusalFor(obstacle gridv1.Obstacle, failing bool, busyUntil, now time.Time) wake.JobState {
	harmless := slices.Contains([]gridv1.Obstacle{
		gridv1.Obstacle_OBSTACLE_NONE, gridv1.Obstacle_OBSTACLE_FIREWALL, gridv1.Obstacle_OBSTACLE_FETCHING, gridv1.Obstacle_OBSTACLE_INSTALLING,
	}, obstacle)
	passing := obstacle == gridv1.Obstacle_OBSTACLE_DISK || obstacle == gridv1.Obstacle_OBSTACLE_FAULT
	switch {
	case failing || !harmless && !passing:
		return wake.JobState{Declines: true}
	case now.Before(busyUntil):
		return wake.JobState{Declines: true, DeclinesUntil: busyUntil.Truncate(harvest.OfferEvery).Add(harvest.OfferEvery)}
	case passing:
		return wake.JobState{Declines: true, DeclinesUntil: now.Truncate(harvest.OfferEvery).Add(declineFor)}
	}
	return wake.JobState{}
}

// jobStates describes the live jobs for a notice, the newest first. It also returns the shards whose progress it includes. work
// is the result of workStates, or nil.
func (a *Agent) jobStates(work map[jobs.JobID]wake.JobState) (states []wake.JobState, shards []jobs.ShardID) {
	stored, withReports, listed := map[jobs.JobID]bool{}, map[jobs.JobID][]jobs.ShardID{}, map[wake.JobKey]wake.JobState{}
	for _, entry := range a.node.Blobs.Entries() {
		for _, claim := range entry.Claims {
			stored[claim.Job] = stored[claim.Job] || !claim.Kind.IsCache()
		}
	}
	for _, shard := range a.node.Store.OwnShards() {
		withReports[shard.Job] = append(withReports[shard.Job], shard)
	}
	for _, state := range a.node.Notices.Own().Jobs {
		listed[state.Job] = state
	}
	members := a.node.Members()
	for _, job := range slices.Backward(a.node.Store.RunnableJobs()) {
		state := work[job.ID]
		state.Job, state.Stores, state.Shards = wake.KeyOf(job.ID), stored[job.ID], map[uint32]wake.Progress{}
		for _, shard := range withReports[job.ID] {
			isSteward := slices.ContainsFunc(peer.Stewards(shard, members), func(m peer.Member) bool { return m.ID == a.node.ID() })
			if progress, ofOthers := a.progressOf(shard); progress.Known() && (isSteward || ofOthers || listed[state.Job].Shards[shard.Shard].Known()) {
				state.Shards[shard.Shard], shards = progress, append(shards, shard)
			}
		}
		if state.Stores || state.Declines || state.Frozen > 0 || len(state.Shards) > 0 {
			states = append(states, state)
		}
	}
	return states, shards
}

// progressOf returns a shard's progress by the local ledger, and whether that has reports of other agents, as a steward's has.
func (a *Agent) progressOf(shard jobs.ShardID) (progress wake.Progress, ofOthers bool) {
	p := a.progress.get(shard, len(a.node.Revocations().All()), func() (p shardProgress) {
		err := a.node.Store.WithLedger(shard, func(led *ledger.Ledger) {
			if counts := led.Counts(time.Now()); counts.Dead+counts.Sealed > 0 {
				return // A ledger that has ended lists no open bundles, finished or not.
			}
			p.Progress = wake.ProgressOf(led, time.Now())
			for author := range led.Histories() {
				p.ofOthers = p.ofOthers || author != a.node.ID()
			}
		})
		if errors.Is(err, records.ErrRead) {
			a.log.Warn("cannot read the progress of a shard; will retry", "shard", shard, "err", err)
			a.progress.forget(shard.Job)
		}
		if err != nil {
			return shardProgress{}
		}
		return p
	})
	return p.Progress, p.ofOthers
}

type shardProgress struct {
	wake.Progress
	ofOthers bool
}

// progressCache keeps the regular refresh of a notice from loading the ledgers of idle jobs into memory. The zero value is empty,
// and it is safe for concurrent use.
type progressCache struct {
	mu          sync.Mutex
	revocations int // A revocation may reopen units of any job.
	byJob       map[jobs.JobID]map[uint32]func() shardProgress
}

func (c *progressCache) get(shard jobs.ShardID, revocations int, read func() shardProgress) shardProgress {
	c.mu.Lock()
	if c.byJob == nil || c.revocations != revocations {
		c.byJob, c.revocations = map[jobs.JobID]map[uint32]func() shardProgress{}, revocations
	}
	if c.byJob[shard.Job] == nil {
		c.byJob[shard.Job] = map[uint32]func() shardProgress{}
	}
	cached := c.byJob[shard.Job][shard.Shard]
	if cached == nil {
		cached = sync.OnceValue(read)
		c.byJob[shard.Job][shard.Shard] = cached
	}
	c.mu.Unlock()
	return cached()
}

func (c *progressCache) forget(job jobs.JobID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.byJob, job)
}
