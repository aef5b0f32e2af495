package steward

import (
	"context"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/failpoint"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

// maxUnitUs caps the unit time that an agent reports, in microseconds.
const maxUnitUs = uint64(manifest.MaxTimeout / time.Microsecond)

// Exchange renews and releases the caller's leases, and grants it new ones.
func (s *Steward) Exchange(ctx context.Context, req *gridv1.ExchangeRequest) (*gridv1.ExchangeReply, error) {
	caller, err := rpc.Allow(ctx, gridv1.Steward_Exchange_FullMethodName)
	if err != nil {
		return nil, err
	}
	return s.exchange(caller.ID, req)
}

// Local is Exchange for this agent's own worker, without the network.
func (s *Steward) Local(req *gridv1.ExchangeRequest) (*gridv1.ExchangeReply, error) {
	return s.exchange(s.o.Self, req)
}

func (s *Steward) exchange(agent jobs.AgentID, req *gridv1.ExchangeRequest) (*gridv1.ExchangeReply, error) {
	scope, err := records.ScopeFromProto(req.GetShard())
	if err != nil {
		return nil, err
	}
	job, err := s.o.Store.Job(scope.Shard.Job)
	if err != nil {
		return nil, err
	}
	if n := job.Manifest.Shards(); scope.Shard.Shard >= n {
		return nil, jobs.Errorf(jobs.Invalid, "exchange about shard %d, the job has %d", scope.Shard.Shard, n)
	}
	members := s.o.Members()
	if !job.Manifest.Group.Admits(agent) && !req.GetAside() { // Another steward may pass on the members' checkpoints.
		return nil, jobs.Errorf(jobs.Denied, "job %s is for the machines of group %s", job.ID.Short(), job.Manifest.Group.Name)
	}
	ask, err := askFromProto(agent, req, runnersOf(job.Manifest, members))
	if err != nil {
		return nil, err
	}
	ask.mayReturn = s.mayReturn(members, time.Now())
	reply := &gridv1.ExchangeReply{AgainMs: uint32(s.o.Lease.Period.Milliseconds())}
	at := place{scope.Shard, s.placement.stewards(scope.Shard, members)}
	if !at.keptBy(s.o.Self) {
		s.forget(scope.Shard)
		if s.o.CheckStewards != nil {
			s.o.CheckStewards(scope.Shard) // The caller may have found that they are off.
		}
		reply.NotSteward = true
		return reply, nil
	}
	if tally, err := s.o.Store.Query().ShardTally(at.shard); err != nil {
		return nil, err
	} else if tally != nil {
		s.answerArchived(at.shard, ask, req.GetCheckpoints(), reply)
		return reply, nil
	}
	s.dropDiscardedCheckpoints(at.shard, agent, req.GetDiscardedCheckpoints())
	checkpoints := s.vet(at.shard, job.Manifest, agent, req.GetCheckpoints())
	if req.GetAside() {
		if at.keptBy(agent) {
			s.adoptRunLog(at.shard, req.GetRunLog())
		}
		return reply, s.aside(job, at, agent, checkpoints, reply)
	}
	if s.behind(time.Now()) {
		reply.NotSteward = true // The caller tries the next steward, and soon this one again.
		return reply, nil
	}
	err = s.lend(job, at, ask, checkpoints, reply)
	failpoint.Hit("steward.lent")
	return reply, err
}

func askFromProto(agent jobs.AgentID, req *gridv1.ExchangeRequest, members []peer.Member) (Ask, error) {
	held, err := heldFromProto(req.GetHeld())
	if err != nil {
		return Ask{}, err
	}
	if err := checkFailureSample(req.GetFailureSample()); err != nil {
		return Ask{}, err
	}
	ask := Ask{
		Agent: agent, Held: held, Slots: req.GetSlots(), CopySlots: req.GetCopySlots(),
		UnitTime: time.Duration(min(req.GetUnitUs(), maxUnitUs)) * time.Microsecond,
		Speed:    req.GetSpeed(), Prepared: req.GetPrepared(), notStarted: req.GetNotStarted(),
		TransferBytes: req.GetTransferBytes(), NetworkRate: req.GetNetworkRate(),
		FailedTrials: req.GetFailedTrials(), Others: othersIn(members, agent), failureSample: req.GetFailureSample(),
		memory: req.GetMemory(), preempting: req.GetPreempting(), progress: progressFromProto(req.GetProgress()),
	}
	// An agent whose class is not known yet cannot be compared with the other members.
	if i := slices.IndexFunc(members, func(m peer.Member) bool { return m.ID == agent }); i >= 0 {
		ask.Server, ask.Pool = members[i].Class == peer.AlwaysOn, members
	}
	return ask, nil
}

// othersIn returns the Ask.Others function for an agent.
func othersIn(members []peer.Member, agent jobs.AgentID) func([]jobs.AgentID) bool {
	return func(but []jobs.AgentID) bool {
		return slices.ContainsFunc(members, func(m peer.Member) bool {
			return offersCores(m) && m.ID != agent && !slices.Contains(but, m.ID)
		})
	}
}

// lend passes a request to the shard's lender and fills in the reply.
func (s *Steward) lend(job records.Job, at place, ask Ask, checkpoints brought, reply *gridv1.ExchangeReply) error {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.lender(job, at, now)
	s.startSync(at, l, now)
	s.noteIsolation(l, now)
	if l.lastExchange.IsZero() { // Later, Watch does this.
		s.updateOffline(at.shard, l, now)
	}
	ask.Others, ask.Absent = s.withSleepers(ask.Others, job.ID, l, now), s.absentFor(l, ask.Agent, now)
	err := s.withLedger(at.shard, func(led *ledger.Ledger) {
		counts := led.Counts(now)
		l.onHold = job.Control().Held || job.HeldForFailures(counts)
		if l.onHold {
			ask.Slots = 0
		}
		ask.hasCheckpoint = s.notes.checkpointed(at.shard, job.Manifest)
		ask.savedCPU = s.notes.savedCPU(at.shard, job.Manifest, led)
		answer := l.exchange(ask, led, now)
		if len(answer.wake) > 0 {
			s.spawn(func() { s.o.Wake(answer.wake, job.ID) })
		}
		reply.Lend, reply.Drop, reply.Copies = runsToProto(answer.lend), runsToProto(answer.drop), runsToProto(answer.copies)
		reply.Open, reply.OnHold, reply.Health = l.unfinishedUnits(led, now), l.onHold, answer.health
		reply.UsualMemoryBytes, reply.Outgrown = answer.usualMemory, answer.outgrown
		reply.Contested, reply.Backstops = answer.contested, answer.backstops
		if answer.askAgainIn > 0 {
			reply.AgainMs = min(reply.GetAgainMs(), uint32(answer.askAgainIn.Milliseconds())+1)
		}

		checkpoints.lent = answer.lend
		s.notes.prune(at.shard, job.Manifest, led, now)
		reply.Settled = s.takeNotes(l, job.Manifest, led, ask.Agent, checkpoints, false, now)
		reply.Checkpoints = s.notes.of(at.shard, job.Manifest, led, answer.lend)
	})
	s.shareRunLog(at, l.runs, now)
	if wait := l.opensIn(now); wait > 0 {
		reply.AgainMs = uint32(wait.Milliseconds()) + 1
		if ask.Slots > 0 {
			l.wake.sentAt = time.Time{} // The last wake-up came too early, so the next one need not wait.
		}
		return err
	}
	if l.backlogHasGrown() {
		s.wakeForBacklog(at.shard, l, now)
	}
	return err
}
