package replica

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/record"
)

// SurveyEvery is how often a steward asks the holders of a blob whether they still have it.
const SurveyEvery = time.Hour

const (
	// placementGrace is how long after a job's creation its program and inputs are left to the coordinator. A replica in transit looks
	// missing, so repair would send it a second time. That can still happen if packing, upload and placement take longer.
	placementGrace = 2 * time.Minute
	// creationSkew is how far in the future a new job may be dated and still get that grace. The sum of both is less than the time
	// between two regular rounds, so a wrong clock delays repair by at most one round.
	creationSkew = time.Minute
)

// shardState is what a steward knows about the blobs of a shard.
type shardState struct {
	job          jobs.JobID
	blobs        map[jobs.Digest]*blobState
	unchecked    map[jobs.Digest]*blobState // those that may need a replica; only the first steward checks them
	cursor       records.Cursor             // after the reports that were listed
	unread       []jobs.Digest              // listed reports that could not be read
	surveyedPool uint64                     // poolView.version at the last survey; 0: a survey is due
	boots        map[jobs.AgentID]uint64    // each agent's boot counter at its last answer
	isLeader     bool                       // this agent was the first steward in the last round
	inputsListed bool                       // blobs includes the job's program and all its inputs
}

// blobState is what a steward knows about one program, input or pack.
type blobState struct {
	Set
	reports []jobs.Digest // all that name this pack; a unit that runs again may produce the same bytes

	holders    agents    // according to receipts and to the agents' answers
	surveyedAt time.Time // when the holders were last asked
	searchedAt time.Time // when all online agents were last asked
	unanswered bool      // an agent has failed to answer since the last search began

	pending          chan repairResult // nil: no repair is in progress
	lastRepairFailed bool

	missingSince time.Time // since when no member has the pack
	lost         bool      // see reopenLost
}

// surveyShards updates the state of all shards that this agent stewards, and returns those of which it is the first steward.
func (r *Repairer) surveyShards(ctx context.Context, isFullRound bool) (led []jobs.ShardID) {
	r.updatePool()
	ranks := map[jobs.ShardID]int{}
	for _, job := range r.Records.RunnableJobs() {
		for i := range job.Manifest.Shards() {
			shard := jobs.ShardID{Job: job.ID, Shard: i}
			rank := r.stewardRank(shard)
			if rank < 0 {
				continue
			}
			if ranks[shard] = rank; rank == 0 {
				led = append(led, shard)
			}
			s := r.trackShard(shard, rank == 0)
			if isFullRound && rank == 0 && i == 0 && !s.inputsListed {
				r.trackInputs(ctx, job, s)
			}
			if isFullRound || s.surveyedPool != r.pool.version {
				r.surveyShard(ctx, shard, s)
			}
		}
	}
	for shard := range r.shards {
		rank, stewarded := ranks[shard]
		if !stewarded || rank > 0 {
			r.counts.Delete(shard)
		}
		if !stewarded {
			delete(r.shards, shard)
			r.Records.SetUnavailable(shard, nil)
		}
	}
	return led
}

func (r *Repairer) updatePool() { r.pool.update(r.eligible(), r.Records.Lately(time.Now()), r.Boots()) }

// stewardRank returns this agent's position among the stewards of a shard, or -1.
func (r *Repairer) stewardRank(shard jobs.ShardID) int {
	return slices.IndexFunc(r.pool.places.Stewards(shard), r.isSelf)
}

func (r *Repairer) surveyShard(ctx context.Context, shard jobs.ShardID, s *shardState) {
	maps.DeleteFunc(s.blobs, func(d jobs.Digest, b *blobState) bool { return !r.Policy.Need(b.Claim, d).Any() })
	r.askHolders(ctx, s)
	r.searchPool(ctx, s)
	r.reopenLost(shard, s)
	s.unchecked, s.surveyedPool = maps.Clone(s.blobs), r.pool.version
}

// trackShard returns a shard's state, with the packs of all its reports.
func (r *Repairer) trackShard(shard jobs.ShardID, isLeader bool) *shardState {
	s, tracked := r.shards[shard]
	if !tracked {
		s = &shardState{job: shard.Job, blobs: map[jobs.Digest]*blobState{}, unchecked: map[jobs.Digest]*blobState{}}
		r.shards[shard] = s
	}
	added, cursor := r.Records.Since(records.Scope{Shard: shard, Reports: true}, s.cursor)
	added = append(added, s.unread...)
	s.cursor, s.unread = cursor, nil
	for _, id := range added {
		r.trackPack(s, id, tracked) // The receipts of a shard that was taken over may be days old.
	}
	if isLeader && !s.isLeader { // The previous first steward may have added replicas.
		for _, b := range s.blobs {
			b.surveyedAt = time.Time{}
		}
	}
	s.isLeader = isLeader
	return s
}

func (r *Repairer) trackPack(s *shardState, id jobs.Digest, receiptsAreFresh bool) {
	report, holders, _, err := r.Records.Holders(id)
	if err != nil {
		r.Log.Debug("cannot read the holders of a pack", "report", id, "err", err)
		if jobs.KindOf(err) != jobs.NotFound {
			s.unread = append(s.unread, id)
		}
		return
	}
	if report.Pack.IsZero() {
		return
	}
	b := s.blobs[report.Pack.Digest]
	if b == nil {
		b = &blobState{Set: setOf(s.job, blobs.Pack, report.Pack)}
		s.blobs[report.Pack.Digest] = b
	}
	b.reports = append(b.reports, id)
	b.holders = b.holders.with(holders...).with(report.Author)
	s.unchecked[report.Pack.Digest] = b
	if receiptsAreFresh && report.Hour >= record.HourOf(time.Now().Add(-fullRoundEvery)) { // A slow sync also brings old reports.
		b.surveyedAt = time.Now()
	}
	if b.surveyedAt.IsZero() || b.lost || !slices.ContainsFunc(b.holders, r.pool.isOnline) {
		s.surveyedPool = 0
	}
}

// trackInputs adds a job's program and inputs, once placementGrace has passed. They have no stored receipts, so their holders are
// first guessed from placement. The guess includes agents that are off and cannot be asked.
func (r *Repairer) trackInputs(ctx context.Context, job records.Job, s *shardState) {
	if age := time.Since(job.Manifest.Created); age > -creationSkew && age < placementGrace {
		return
	}
	list := job.Manifest.Blobs()
	contents, err := plan.List(job.Manifest, func(b jobs.Blob) ([]byte, error) { return r.read(ctx, job.ID, b) })
	if err != nil {
		r.Log.Debug("cannot read a job's list of inputs yet", "job", job.ID, "err", err)
	} else {
		list, s.inputsListed = contents.AllBlobs(), true
	}
	for _, b := range list {
		if s.blobs[b.Digest] == nil {
			set := setOf(job.ID, blobs.Input, b)
			s.blobs[b.Digest] = &blobState{Set: set, holders: agents{}.withMembers(set.placement(r.pool.recent, peer.Copies))}
		}
	}
}

func (r *Repairer) read(ctx context.Context, job jobs.JobID, b jobs.Blob) ([]byte, error) {
	if err := r.fetch(ctx, blobs.Claim{Job: job, Kind: blobs.Cached}, b); err != nil {
		return nil, err
	}
	in, _, err := r.Local.Open(b.Digest)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	return io.ReadAll(in)
}

// askHolders asks the online holders whether they still have their blobs: periodically, and after a holder has restarted,
// perhaps with an empty disk.
func (r *Repairer) askHolders(ctx context.Context, s *shardState) {
	now := time.Now()
	questions := map[jobs.AgentID][]*blobState{}
	for _, b := range s.blobs {
		if !slices.ContainsFunc(b.holders, r.pool.isOnline) {
			continue
		}
		asked, isDue := b.holders, now.Sub(b.surveyedAt) >= SurveyEvery
		if isDue {
			b.surveyedAt = now
			if b.Claim.Kind == blobs.Input || len(asked) < peer.Copies { // Other peers may have added replicas.
				asked = asked.withMembers(b.placement(r.pool.online, peer.Copies))
			}
		}
		for _, id := range asked {
			if isDue || s.boots[id] != r.pool.boots[id] {
				questions[id] = append(questions[id], b)
			}
		}
	}
	s.boots = make(map[jobs.AgentID]uint64, len(r.pool.online))
	for _, m := range r.pool.online {
		s.boots[m.ID] = r.pool.boots[m.ID]
	}
	for _, m := range r.pool.online {
		r.ask(ctx, s, m, questions[m.ID])
	}
}

// searchPool asks every agent for the blobs that have no online holder, since a receipt may have been lost. It searches again
// when an agent did not answer or the pool has changed, but at most about once in a full round.
func (r *Repairer) searchPool(ctx context.Context, s *shardState) {
	now := time.Now()
	var missing []*blobState
	for _, b := range s.blobs {
		age := now.Sub(b.searchedAt)
		isStale := b.unanswered || !b.lost && b.searchedAt.Before(r.pool.changedAt)
		isDue := age >= SurveyEvery || isStale && age >= fullRoundEvery*9/10
		if isDue && !slices.ContainsFunc(b.holders, r.pool.isOnline) {
			missing = append(missing, b)
			b.surveyedAt, b.searchedAt, b.unanswered = now, now, false
		}
	}
	for _, m := range r.pool.online {
		r.ask(ctx, s, m, missing)
	}
}

// ask records which of the blobs an agent has. An agent that does not answer keeps its status as a holder.
func (r *Repairer) ask(ctx context.Context, s *shardState, m peer.Member, list []*blobState) {
	if len(list) == 0 {
		return
	}
	names := make([]jobs.Blob, len(list))
	for i, b := range list {
		names[i] = b.Blobs[0]
	}
	var have []bool
	err := context.DeadlineExceeded
	if r.Health.Timeouts(m.ID, r.pool.updatedAt) == 0 { // A hung agent delays a round once, and not for each shard.
		if have, err = r.holds(ctx, m, s.job, names); errors.Is(err, context.DeadlineExceeded) {
			r.Health.TimedOut(m.ID)
		}
	}
	if err != nil {
		r.Log.Debug("cannot ask a peer for its replicas", "peer", m.ID, "err", err)
		delete(s.boots, m.ID) // The next survey asks again.
	}
	for i, b := range list {
		switch {
		case err != nil:
			b.unanswered = true // It may have the only copy.
		case have[i]:
			b.holders = b.holders.with(m.ID)
		default:
			b.holders = b.holders.without(m.ID)
		}
	}
}
