package steward

import (
	"errors"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	gridv1 "idlegrid/proto/grid/v1"
)

// ReadArchivedSummary returns the summary of a shard from its job's tally, or nil if the job is not archived.
func ReadArchivedSummary(store *records.Store, job records.Job, shard uint32) (*gridv1.SummaryReply, error) {
	tally, err := store.Query().ShardTally(jobs.ShardID{Job: job.ID, Shard: shard})
	if err != nil || tally == nil {
		return nil, err
	}
	cancelled, _, err := store.Query().Over(job.ID)
	if err != nil {
		return nil, err
	}
	reply := &gridv1.SummaryReply{
		UsefulCpuUs: tally.GetUsefulCpuUs(), CpuUs: tally.GetCpuUs(), Account: tally.GetAccount(),
		Keepers: tally.GetKeepers(), Stewards: uint32(min(len(tally.GetKeepers()), peer.Copies)),
	}
	units := ledger.TermsOf(job.ID, job.Manifest, shard).Units
	if cancelled {
		reply.Dead = units
	} else {
		reply.Sealed = units
	}
	return reply, nil
}

// withLedger is Store.WithUnarchivedLedger for a job that the caller has already found. It logs read errors, so a periodic caller need
// only skip the shard for this round.
func (s *Steward) withLedger(shard jobs.ShardID, f func(*ledger.Ledger)) error {
	err := s.o.Store.WithUnarchivedLedger(shard, f)
	if jobs.KindOf(err) == jobs.NotFound {
		return jobs.Errorf(jobs.Unavailable, "job %s has just been archived or has expired", shard.Job.Short())
	}
	if errors.Is(err, records.ErrRead) {
		s.log.Warn("cannot read the ledger of a shard", "shard", shard, "err", err)
	}
	return err
}

// answerArchived fills in the reply to an agent that has missed the end of an archived job. No unit is open, so the agent can drop
// all its leases and checkpoints.
func (s *Steward) answerArchived(shard jobs.ShardID, ask Ask, checkpoints []*gridv1.Record, reply *gridv1.ExchangeReply) {
	reply.Drop = runsToProto(ask.Held)
	for _, p := range checkpoints[:min(len(checkpoints), MaxNotes)] {
		if n, err := records.ReadNote(p); err != nil {
			s.refused(shard, ask.Agent, err)
		} else {
			reply.Settled = append(reply.Settled, n.Unit)
		}
	}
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
