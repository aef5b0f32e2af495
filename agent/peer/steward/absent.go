package steward

import (
	"maps"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// awaitReturnedAgents is how long a shard keeps waiting after the last absent agent has returned. Gossip can show cores for ten
// minutes after an owner took them back, and the agent may run other jobs first.
const awaitReturnedAgents = awaitBusyAgents

// absentFor returns the Ask.Absent function for an agent, or nil if the shard has a success and so does not need it. The caller
// holds the steward's lock, and must not be inside Store.WithLedger.
func (s *Steward) absentFor(l *lender, agent jobs.AgentID, now time.Time) func([]jobs.AgentID) bool {
	if l.doubt.accepted > 0 {
		return nil
	}
	absent := absentAgents(l.job, s.o.Members(), s.o.Store.Lately(now))
	return func(but []jobs.AgentID) bool {
		return slices.ContainsFunc(absent, func(id jobs.AgentID) bool { return id != agent && !slices.Contains(but, id) })
	}
}

// mayReturn returns the Ask.mayReturn function.
func (s *Steward) mayReturn(members []peer.Member, now time.Time) func(jobs.AgentID) bool {
	return func(id jobs.AgentID) bool {
		return s.o.Store.SeenLately(id, now) || slices.ContainsFunc(members, func(m peer.Member) bool { return m.ID == id })
	}
}

// isolation is the last time at which a lender may have lacked reports.
type isolation struct {
	at      time.Time
	authors []jobs.AgentID // the agents that may have run the job
}

// noteIsolation records when a lender grants leases although it may lack the reports of absent agents.
// That happens after a power cut, and on the first PC in the morning. The caller holds the lock.
func (s *Steward) noteIsolation(l *lender, now time.Time) {
	stewards := 1
	for _, retryAt := range l.sync.calls {
		if retryAt.IsZero() {
			stewards++
		}
	}
	l.hadAllReports = l.hadAllReports || stewards >= peer.Copies
	// Other lessees may have continued with another steward while this one was cut off.
	mayLackReports := !l.hadAllReports || stewards < peer.Copies && len(l.leases.longest) > 1
	if !mayLackReports || l.opensIn(now) > 0 {
		return
	}
	if recent := s.o.Store.Lately(now); len(recent) > stewards {
		// An agent that cannot be dialled is only among the members.
		l.isolation = isolation{at: now, authors: agentsOpenTo(l.job, slices.Concat(recent, s.o.Members()))}
	}
}

// agentsOpenTo returns the agents among some members that may run a job.
func agentsOpenTo(job *manifest.Manifest, members []peer.Member) (agents []jobs.AgentID) {
	for _, m := range members {
		if m.Role == peer.Agent && job.MayRunOn(m.ID) {
			agents = append(agents, m.ID)
		}
	}
	return agents
}

// absentAgents returns the agents that a job is open to and that cannot try it now: recent members that are offline, and online
// PCs that offer no cores. The second kind matters in the morning, when PCs return together with their owners.
func absentAgents(job *manifest.Manifest, members, recent []peer.Member) (absent []jobs.AgentID) {
	online := make(map[jobs.AgentID]bool, len(members))
	for _, m := range members {
		online[m.ID] = true
		if m.Role == peer.Agent && m.Cores == 0 && m.Class != peer.AlwaysOn && !m.Draining {
			absent = append(absent, m.ID)
		}
	}
	for _, m := range recent {
		if !online[m.ID] {
			absent = append(absent, m.ID)
		}
	}
	return slices.DeleteFunc(absent, func(id jobs.AgentID) bool { return !job.MayRunOn(id) })
}

// awaitsAbsentAgents reports whether the program has worked on no agent, too few agents have tried it to blame the job, and another
// agent may try it later. It does not depend on remembered failures, so it also holds on a steward that is new or has restarted.
func (l *lender) awaitsAbsentAgents(all standings, ask Ask, now time.Time) bool {
	if ask.Absent == nil || len(all) >= manyFailingAgents {
		return false
	}
	tried := slices.Collect(maps.Keys(all))
	if all.anyRunsProgram(tried) {
		return false
	}
	if ask.Absent(tried) {
		if len(tried) > 0 {
			l.doubt.lastAbsence = now
		}
		return true
	}
	if l.doubt.lastAbsence.IsZero() {
		return false
	}
	isTrying := func(agent jobs.AgentID) bool { return agent != ask.Agent && !slices.Contains(tried, agent) }
	return now.Sub(l.doubt.lastAbsence) < awaitReturnedAgents && ask.Others(tried) || slices.ContainsFunc(l.leases.lessees(), isTrying)
}

// waitsForAbsentAgents reports whether only absent agents can make progress: the shard has failures, and at most probes run.
func (l *lender) waitsForAbsentAgents(b *blame) bool {
	isWorking := func(agent jobs.AgentID) bool { return !b.withholds(agent) }
	return b.awaitsAbsent && !b.expired && len(b.standings) > 0 && !slices.ContainsFunc(l.leases.lessees(), isWorking)
}

// checkFailureSample validates a sample from an agent, which may be nil.
func checkFailureSample(sample *gridv1.FailureSample) error {
	_, err := record.FailureFromProto(sample.GetFailure())
	return err
}

// keepFailureSample keeps the latest failure of a leased unit. It must run before renew ends the lease.
func (r *round) keepFailureSample() {
	if sample := r.ask.failureSample; sample.GetFailure() != nil && r.session.leased[r.job.BundleOf(sample.GetUnit())] {
		r.failureSample = sample
	}
}
