package steward

import (
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	gridv1 "idlegrid/proto/grid/v1"
)

// ArchivedSummary returns the summary of a shard from its job's tally, or nil if the job is not archived.
func ArchivedSummary(store *records.Store, job records.Job, shard uint32) *gridv1.SummaryReply {
	tally := store.ShardTally(jobs.ShardID{Job: job.ID, Shard: shard})
	if tally == nil {
		return nil
	}
	reply := &gridv1.SummaryReply{
		UsefulCpuUs: tally.GetUsefulCpuUs(), CpuUs: tally.GetCpuUs(), Account: tally.GetAccount(),
		Keepers: tally.GetKeepers(), Stewards: uint32(min(len(tally.GetKeepers()), peer.Copies)),
	}
	units := ledger.TermsOf(job.ID, job.Manifest, shard).Units
	if cancelled, _ := store.Over(job.ID); cancelled {
		reply.Dead = units
	} else {
		reply.Sealed = units
	}
	return reply
}

// count answers the coordinator's request for a shard's part of a tally.
func (s *Steward) count(req *gridv1.SummaryRequest) (*gridv1.SummaryReply, error) {
	scope, err := records.ScopeFromProto(req.GetShard())
	if err != nil {
		return nil, err
	}
	var counts ledger.Counts
	var account []ledger.HourSpend
	tally, err := s.o.Store.CountReports(scope.Shard, func(led *ledger.Ledger) { counts, account = led.Counts(time.Now()), led.Account() })
	if err != nil {
		return nil, err
	}
	tally.UsefulCpuUs, tally.CpuUs = uint64(counts.UsefulCPU.Microseconds()), uint64(counts.CPU.Microseconds())
	tally.Account = AccountToProto(account)
	return &gridv1.SummaryReply{Count: tally}, nil
}
