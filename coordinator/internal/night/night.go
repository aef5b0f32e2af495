// Package night lets the coordinator wake the first PCs: for a job with open units, and for readers of a job whose data is on
// sleeping PCs. Once a steward is awake, the agents wake further PCs themselves.
package night

import (
	"cmp"
	"context"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/coordinator/internal/throughput"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// seedCheckEvery is how often the coordinator checks for new jobs that have no agent.
	seedCheckEvery = 2 * time.Second
	// maxHolders is how many of the holders in a request are considered.
	maxHolders = 8
)

// Service answers Night calls.
type Service struct {
	gridv1.UnimplementedNightServer
	Node *node.Node
	// Unseeded returns the new jobs that no agent has taken yet.
	Unseeded func() []jobs.JobID
	// Count returns the last counts that a job's stewards gave.
	Count func(records.Job) throughput.Count
}

// Run wakes PCs for new jobs, and for those that all PCs have left unfinished, until ctx ends.
func (s *Service) Run(ctx context.Context) {
	ticks := time.Tick(seedCheckEvery)
	attempts := map[jobs.JobID]*restart{}
	for await.Next(ctx, ticks) {
		for _, id := range s.Unseeded() {
			if job, err := s.Node.Store.Job(id); err == nil && s.Node.Store.IsRunnable(id) && !job.Control().Held {
				s.Node.WakeForJob(job, 0)
			}
		}
		if s.Node.Notices.AnyWakeKey() && !slices.ContainsFunc(s.Node.Members(), peer.Member.Eligible) {
			attempts = s.restartJobs(attempts)
		}
	}
}

// restartJobs wakes PCs for the jobs that have open units, for example after a release. It returns the attempts to remember.
func (s *Service) restartJobs(before map[jobs.JobID]*restart) map[jobs.JobID]*restart {
	attempts := map[jobs.JobID]*restart{}
	for _, job := range s.Node.Store.RunnableJobs() {
		count, control := s.Count(job), job.Control()
		// The stewards' last answers may be older than a release, which lifts the limit.
		heldForFailures := count.Held && count.FailureLimit && job.HasFailureLimit()
		if count.Open == 0 || control.Held || heldForFailures {
			continue
		}
		attempts[job.ID] = cmp.Or(before[job.ID], &restart{})
		if attempts[job.ID].due(jobState{count.Open, control.Sequence}, s.Node.Waker.Wakeable(job.ID, job.Manifest), time.Now()) {
			s.Node.WakeForJob(job, count.Open)
		}
	}
	return attempts
}

// jobFor returns a job if the caller may read it.
func (s *Service) jobFor(who identity.Caller, rawID []byte) (records.Job, error) {
	id, err := jobs.JobIDFromBytes(rawID)
	if err != nil {
		return records.Job{}, err
	}
	job, err := s.Node.Store.Job(id)
	if err == nil && who.Role == peer.Submitter && who.ID != job.Manifest.Submitter {
		return records.Job{}, jobs.Errorf(jobs.Denied, "job %s is another submitter's", id.Short())
	}
	return job, err
}

// Progress counts a shard from the notices of absent PCs.
func (s *Service) Progress(ctx context.Context, req *gridv1.SummaryRequest) (*gridv1.SummaryReply, error) {
	who, err := rpc.Allow(ctx, gridv1.Night_Progress_FullMethodName)
	if err != nil {
		return nil, err
	}
	job, err := s.jobFor(who, req.GetShard().GetJob())
	if err != nil {
		return nil, err
	}
	shard := jobs.ShardID{Job: job.ID, Shard: req.GetShard().GetShard()}
	progress := s.Node.Notices.Progress(shard)
	if !progress.Known() {
		return nil, jobs.Errorf(jobs.NotFound, "no absent PC is known to keep reports of %s", shard)
	}
	reply := progress.Count(job.Manifest, shard.Shard)
	if who.Role == peer.Operator { // A PC that lies about its progress must be found to be revoked.
		reply.OfflineKeepers = jobs.IDsToProto(s.Node.Notices.Keepers(shard))
	}
	return reply, nil
}

// WakeForJob wakes the PCs that keep a job's data.
func (s *Service) WakeForJob(ctx context.Context, req *gridv1.WakeForJobRequest) (*gridv1.WakeForJobReply, error) {
	who, err := rpc.Allow(ctx, gridv1.Night_WakeForJob_FullMethodName)
	if err != nil {
		return nil, err
	}
	job, err := s.jobFor(who, req.GetJob())
	if err != nil {
		return nil, err
	}
	holders, err := lists.TryMap(req.GetHolders()[:min(len(req.GetHolders()), maxHolders)], jobs.KeyIDFromBytes)
	if err != nil {
		return nil, err
	}
	return &gridv1.WakeForJobReply{Waking: uint32(s.Node.WakeForReading(job, req.GetFiles(), holders))}, nil
}
