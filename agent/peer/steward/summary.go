package steward

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	gridv1 "idlegrid/proto/grid/v1"
)

// Summary counts a shard, its blobs and what it has cost, as this agent's records have it.
func (s *Steward) Summary(ctx context.Context, req *gridv1.SummaryRequest) (*gridv1.SummaryReply, error) {
	who, err := rpc.Allow(ctx, gridv1.Steward_Summary_FullMethodName)
	if err != nil {
		return nil, err
	}
	if req.GetCount() && who.Role == peer.Coordinator {
		return s.count(req)
	}
	var submitter jobs.KeyID
	if who.Role == peer.Submitter {
		submitter = who.ID
	}
	reply, err := s.summary(req, submitter)
	if err == nil && who.Role != peer.Coordinator && who.Role != peer.Operator {
		reply.Unhealthy = nil // Only the operator may learn which PC has a problem.
	}
	if known := req.GetKnownLessees(); len(known) > 0 && bytes.Equal(known, LesseesDigest(reply.GetLessees())) {
		reply.Lessees, reply.SameLessees = nil, true
	}
	return reply, err
}

// LesseesDigest returns the value for SummaryRequest.known_lessees, or nil for an empty list.
func LesseesDigest(lessees [][]byte) []byte {
	if len(lessees) == 0 {
		return nil
	}
	digest := jobs.DigestOf(bytes.Join(slices.SortedFunc(slices.Values(lessees), bytes.Compare), nil))
	return digest[:]
}

// summary answers a request. If submitter is not zero, the job must belong to it.
func (s *Steward) summary(req *gridv1.SummaryRequest, submitter jobs.KeyID) (*gridv1.SummaryReply, error) {
	scope, err := records.ScopeFromProto(req.GetShard())
	if err != nil {
		return nil, err
	}
	job, err := s.o.Store.Job(scope.Shard.Job)
	if err != nil {
		return nil, err
	}
	if submitter != (jobs.KeyID{}) && submitter != job.Manifest.Submitter {
		return nil, jobs.Errorf(jobs.Denied, "job %s is another submitter's", job.ID.Short())
	}
	if reply, err := ReadArchivedSummary(s.o.Store, job, scope.Shard.Shard); reply != nil || err != nil {
		return reply, err
	}
	members, now := s.o.Members(), time.Now()
	reply := &gridv1.SummaryReply{Stewards: uint32(len(s.placement.stewards(scope.Shard, members)))}
	elsewhere := s.o.Sleepers.Progress(scope.Shard)
	err = s.o.Store.WithLedger(scope.Shard, func(led *ledger.Ledger) {
		counts := led.Counts(now)
		countsToProto(counts, reply)
		reply.Held, reply.FailureLimitReached = job.Control().Held, job.HeldForFailures(counts)
		offline := elsewhere.Beyond(led, now)
		reply.Offline, reply.OfflineFailed = offline.Units, offline.Failed
		reply.Account = AccountToProto(led.Account())
	})
	if err != nil {
		return nil, err
	}
	if s.o.Blobs != nil {
		if b, ok := s.o.Blobs(scope.Shard); ok {
			reply.Blobs = &gridv1.BlobCounts{Enough: b.Enough, Few: b.Few, None: b.None}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.addLeases(reply, req, job, scope.Shard, now); err != nil {
		return nil, err
	}
	err = s.addBlame(reply, scope.Shard, runnersOf(job.Manifest, members), now)
	return reply, err
}

// addLeases adds the shard's leases and run times to a summary. The caller holds the lock.
func (s *Steward) addLeases(reply *gridv1.SummaryReply, req *gridv1.SummaryRequest, job records.Job, shard jobs.ShardID, now time.Time) error {
	l, listed := s.shards[shard], int(min(req.GetUnfinishedUnits(), MaxUnfinishedUnits))
	if l == nil {
		if listed == 0 {
			return nil
		}
		l = newLender(job.Manifest, shard.Shard, now, s.o.Lease.TTL) // It is not kept. Without leases, all open units are waiting.
		l.runs = cmp.Or(s.runLogs[shard], l.runs)
	}
	l.leases.expire(now)
	reply.Lent = min(reply.Open, l.leasedUnits())
	reply.Lessees = jobs.IDsToProto(l.leases.lessees())
	return s.withLedger(shard, func(led *ledger.Ledger) {
		reply.RunTimes = l.runTimes(led, now)
		if most := min(int(req.GetLentUnits()), MaxLentUnits); most > 0 {
			reply.LentUnits = s.lentUnits(l, led, shard, most, now)
		}
		if listed > 0 {
			reply.UnfinishedUnits = l.listUnfinished(led, listed, now)
		}
	})
}

func countsToProto(c ledger.Counts, r *gridv1.SummaryReply) {
	r.Open, r.Accepted, r.Failed = c.Open, c.Accepted, c.Failed
	r.Differs, r.Sealed, r.Dead = c.Differs, c.Sealed, c.Dead
	r.UsefulCpuUs, r.CpuUs = uint64(c.UsefulCPU.Microseconds()), uint64(c.CPU.Microseconds())
}
