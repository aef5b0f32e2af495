package replica

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
)

// checkpointTimeout ends the work for one checkpoint if it makes no progress, beyond the wait for the budget.
const checkpointTimeout = 10 * time.Minute

// checkpointRepairer keeps the newest checkpoint of each waiting unit on two online agents. While a unit runs, its agent does
// that. After that agent has gone off, the holders may follow one by one.
type checkpointRepairer struct {
	Replicator
	newest  func(jobs.ShardID) map[*records.Note]bool // see RepairerOptions.Checkpoints
	running atomic.Bool                               // a round is in progress; it owns units
	units   map[jobs.UnitID]*checkpointState
}

// checkpointState is what a steward knows about the newest checkpoint of an open unit.
type checkpointState struct {
	shard      jobs.ShardID
	note       *records.Note
	holders    agents
	surveyedAt time.Time // when the holders were last asked
	recipients agents    // agents that may have parts of this or an earlier checkpoint under this steward's claim
}

// round repairs the checkpoints of the shards, and releases the replicas that it made for units that have finished since.
func (r *checkpointRepairer) round(ctx context.Context, shards []jobs.ShardID) {
	deadline := time.Now().Add(roundLimit)
	open := map[jobs.UnitID]bool{}
	for _, shard := range shards {
		for note, isWaiting := range r.newest(shard) {
			open[note.UnitID()] = true
			if isWaiting && ctx.Err() == nil {
				r.replicate(ctx, r.track(shard, note), note, deadline)
			}
		}
	}
	for unit, c := range r.units {
		if open[unit] {
			continue
		}
		if len(c.recipients) > 0 && slices.Contains(shards, c.shard) {
			r.release(ctx, unit, c.recipients)
		}
		delete(r.units, unit)
	}
}

func (r *checkpointRepairer) track(shard jobs.ShardID, note *records.Note) *checkpointState {
	c := r.units[note.UnitID()]
	if c == nil {
		c = &checkpointState{shard: shard}
		r.units[note.UnitID()] = c
	}
	if c.note == nil || !c.note.Same(note) {
		c.note, c.holders, c.surveyedAt = note, agents(note.Holders).with(note.Author), time.Time{}
	}
	return c
}

func (r *checkpointRepairer) replicate(ctx context.Context, c *checkpointState, note *records.Note, deadline time.Time) {
	ctx, cancel := blobs.WithStallTimeout(ctx, roundLimit+checkpointTimeout)
	defer cancel()
	set, online := checkpointSet(r.Self, note.UnitID(), note.Parts), r.eligible()
	if time.Since(c.surveyedAt) >= SurveyEvery {
		c.surveyedAt = time.Now()
		r.askHolders(ctx, c, online)
	}
	missing := r.Policy.Need(set.Claim, set.digest()).Replicas - len(c.holders.among(online))
	if missing <= 0 {
		return
	}
	result := r.repair(ctx, repairOrder{
		set: set, missing: missing, deadline: deadline,
		targets: slices.DeleteFunc(set.placement(online, 2*peer.CheckpointCopies), c.holders.hasMember),
		sources: func(d jobs.Digest) []peer.Member { return peer.Sources(r.Self, d, r.Members(), c.holders...) },
		// If the unit was leased meanwhile, this checkpoint could replace a newer one.
		isObsolete: func() bool { return !r.newest(c.shard)[note] },
	})
	c.holders = c.holders.with(result.added...)
	c.recipients = c.recipients.with(result.added...).with(result.failed...)
}

// askHolders forgets the holders that have evicted a part. An agent that does not answer keeps its status as a holder.
func (r *checkpointRepairer) askHolders(ctx context.Context, c *checkpointState, online []peer.Member) {
	for _, m := range c.holders.among(online) {
		have, err := r.holds(ctx, m, c.note.Job, c.note.Parts)
		if err != nil {
			r.Log.Debug("cannot ask a peer for a checkpoint", "peer", m.ID, "err", err)
		} else if slices.Contains(have, false) {
			c.holders = c.holders.without(m.ID)
		}
	}
}

func (r *checkpointRepairer) release(ctx context.Context, unit jobs.UnitID, recipients agents) {
	ctx, cancel := context.WithTimeout(ctx, checkpointTimeout)
	defer cancel()
	if err := r.Peers.Release(ctx, unit.Job, []uint64{unit.Unit}, recipients.among(r.Members())); err != nil {
		r.Log.Info("cannot release a checkpoint at a holder", "unit", unit, "err", err)
	}
}
