package steward

import (
	"bytes"
	"context"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// awaitBusyAgents is how long a shard in doubt waits for agents that are running other jobs.
	awaitBusyAgents = time.Hour
	// maxSurveyedShards limits the shards of other jobs that one survey asks about, and maxSurveys the surveys that one check
	// starts.
	maxSurveyedShards = 32
	maxSurveys        = 4
)

// surveyBusyAgents extends the wait of shards in doubt while healthy agents may be busy elsewhere. A broken PC is always idle, so
// in a busy pool it is the first to try each new job, and each new shard of a large job. The caller holds the lock.
func (s *Steward) surveyBusyAgents(now time.Time) {
	budget := maxSurveys
	for shard, l := range s.shards {
		left := l.doubt.awaitsUntil.Sub(now)
		if s.o.Summarize == nil || budget == 0 || l.doubt.surveyed || left <= 0 || left > awaitIdleAgents/2 {
			continue
		}
		var all standings
		err := s.withLedger(shard, func(led *ledger.Ledger) {
			if led.Counts(now).Open > 0 {
				all = rateAgents(led, l.trials)
			}
		})
		if err != nil || all == nil {
			continue
		}
		budget--
		l.doubt.surveyed = true
		since := l.doubt.since
		s.spawn(func() { s.survey(shard, l, since, all.failing()) })
	}
}

// survey asks other stewards whether a shard should keep waiting. since identifies the doubt that it is for.
func (s *Steward) survey(shard jobs.ShardID, l *lender, since time.Time, failing []jobs.AgentID) {
	ctx, cancel := context.WithTimeout(s.life, s.o.Lease.Period)
	defer cancel()
	queued := s.previousShardIsRunning(ctx, shard)
	busy := queued || time.Since(since) < awaitBusyAgents && s.otherJobsOccupyAgents(ctx, shard.Job, failing)

	s.mu.Lock()
	defer s.mu.Unlock()
	if !l.doubt.since.Equal(since) || !busy {
		return
	}
	now := time.Now()
	l.doubt.surveyed, l.doubt.awaitsUntil = false, now.Add(awaitIdleAgents)
	if queued {
		l.doubt.since = now // The shard's own wait begins when its turn comes.
	}
}

// previousShardIsRunning reports whether the healthy agents have yet to reach a shard. They work through a job's shards in order.
func (s *Steward) previousShardIsRunning(ctx context.Context, shard jobs.ShardID) bool {
	if shard.Shard == 0 {
		return false
	}
	previous := s.summaryOf(ctx, jobs.ShardID{Job: shard.Job, Shard: shard.Shard - 1})
	return previous.GetOpen() > 0 && (previous.GetAccepted() > 0 || previous.GetFailed() == 0)
}

// otherJobsOccupyAgents reports whether an agent that is not failing this job holds leases of another.
func (s *Steward) otherJobsOccupyAgents(ctx context.Context, except jobs.JobID, failing []jobs.AgentID) bool {
	mayBeHealthy := func(lessee []byte) bool {
		return !slices.ContainsFunc(failing, func(agent jobs.AgentID) bool { return bytes.Equal(agent[:], lessee) })
	}
	budget := maxSurveyedShards
	for _, job := range slices.Backward(s.o.Store.RunnableJobs()) {
		for n := uint32(0); n < job.Manifest.Shards() && job.ID != except && budget > 0; n++ {
			budget--
			if slices.ContainsFunc(s.summaryOf(ctx, jobs.ShardID{Job: job.ID, Shard: n}).GetLessees(), mayBeHealthy) {
				return true
			}
		}
	}
	return false
}

// summaryOf returns a shard's summary from the first of its stewards that answers, or nil.
func (s *Steward) summaryOf(ctx context.Context, shard jobs.ShardID) *gridv1.SummaryReply {
	req := &gridv1.SummaryRequest{Shard: records.ShardToProto(shard)}
	for _, steward := range peer.Stewards(shard, s.o.Members()) {
		summary, err := s.askForSummary(ctx, steward, req)
		if err == nil {
			return summary
		}
		s.log.Debug("cannot get a summary from another steward", "shard", shard, "steward", steward.ID, "err", err)
	}
	return nil
}

func (s *Steward) askForSummary(ctx context.Context, steward peer.Member, req *gridv1.SummaryRequest) (*gridv1.SummaryReply, error) {
	if steward.ID == s.o.Self {
		return s.summary(req, jobs.KeyID{})
	}
	ctx, cancel := context.WithTimeout(ctx, s.o.Lease.Period/3)
	defer cancel()
	return s.o.Summarize(ctx, steward, req)
}
