package steward

import (
	"slices"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// awaitIdleAgents is how long after a failure the agents that have not tried the job get to ask for it. The wait must be
	// short, because some agents cannot run the job and never ask.
	awaitIdleAgents = time.Minute
	// maxDoubt is how long a shard may go without a success before every failure counts. It outlasts a long weekend during which
	// the healthy PCs are off.
	maxDoubt = 4 * 24 * time.Hour
	// manyFailingAgents is the number of agents whose failures suggest that the job is at fault.
	manyFailingAgents = 3
	// conclusiveFailingAgents is the number of failing agents at which no absent agent is awaited.
	conclusiveFailingAgents = 10
	// maxLeaseWithoutProgress is how long a lease may plausibly last while its agent installs the job or is frozen.
	maxLeaseWithoutProgress = 2 * leaseMargin
)

// doubt is the period from a shard's first failure after a success until its next success. During it, the lender does not know
// whether the job or the failing agents are at fault.
type doubt struct {
	accepted    uint64    // the number of accepted units, to notice the next success
	since       time.Time // zero if there is no doubt
	awaitsUntil time.Time // until then, agents that have not tried the job are awaited
	surveyed    bool      // a survey has started to check whether awaitsUntil should be extended
	lastAbsence time.Time // when an agent that has not tried the job was last absent; zero if none was
}

// update starts or ends the doubt. Time on hold does not count, because no agent can try the job then.
func (d *doubt) update(accepted uint64, failing, onHold bool, now time.Time) {
	if accepted != d.accepted || onHold {
		*d = doubt{accepted: accepted}
	}
	if failing && !onHold && d.since.IsZero() {
		d.since, d.awaitsUntil = now, now.Add(awaitIdleAgents)
	}
}

// awaits reports whether an agent that starts on the job at the given time is awaited.
func (d *doubt) awaits(start time.Time) bool { return d.since.IsZero() || start.Before(d.awaitsUntil) }

func (d *doubt) expired(now time.Time) bool {
	return !d.since.IsZero() && now.Sub(d.since) > maxDoubt
}

// blame decides, at one moment, whose failures are attributed to the agent instead of the job.
type blame struct {
	standings
	jobWorks bool // many of its units have succeeded
	hopeful  bool // an available agent can run the job, or may turn out to
	expired  bool // the shard has waited long enough, so no agent is blamed

	awaitsAbsent bool // an absent agent may yet succeed; it implies hopeful
}

// assessBlame rates the agents. It uses only Agent, Others, Absent and mayReturn of ask, and Agent may be zero.
func (l *lender) assessBlame(led *ledger.Ledger, ask Ask, now time.Time) *blame {
	all, counts := rateAgents(led, l.trials), led.Counts(now)
	l.keepSuspicions(all, led, now)
	l.doubt.update(counts.Accepted, len(all.failing()) > 0, l.onHold, now)
	available := all[ask.Agent].proven() || l.anotherMaySucceed(all, ask.Agent, ask.Others, now)
	awaitsAbsent := l.awaitsAbsentAgents(all, ask, now) || !available && all.suspectsLookBroken() && l.worksElsewhere(all, ask, now)
	return &blame{
		standings:    all,
		awaitsAbsent: awaitsAbsent,
		jobWorks:     counts.Accepted >= provenJobSuccesses,
		hopeful:      awaitsAbsent || available || counts.Failed == 0 && l.interruptedAgentMaySucceed(all, now),
		expired:      l.doubt.expired(now),
	}
}

// anotherMaySucceed reports whether an agent other than the asker is proven, is running its first units, or has yet to ask.
func (l *lender) anotherMaySucceed(all standings, asker jobs.AgentID, others func([]jobs.AgentID) bool, now time.Time) bool {
	for agent, s := range l.leases.sessions {
		if agent == asker || all[agent].suspect {
			continue
		}
		if all[agent].proven() {
			return true
		}
		for bundle := range s.leased {
			// Later leases do not count. Otherwise a job that fails everywhere would visit every agent in turn.
			if l.doubt.awaits(l.leases.grantOf(bundle, agent).since) {
				return true
			}
		}
	}
	return l.doubt.awaits(now) && others(all.failing())
}

// suspectsLookBroken reports whether the suspect agents are a likelier cause of their failures than the units' inputs. If the program
// has worked on a failing agent, a suspect must have failed several different units, and at most one such agent may be suspect.
func (all standings) suspectsLookBroken() bool {
	failing := all.failing()
	looksBroken, workedBefore, neverWorked := false, 0, !all.anyRunsProgram(failing)
	for _, s := range all {
		looksBroken = looksBroken || s.suspect && !s.onlyExitsQuietly && (neverWorked || s.RecentUnits >= minSuspectStreak)
		if s.suspect && s.runsProgram && !s.faulty {
			workedBefore++
		}
	}
	return looksBroken && workedBefore <= 1 && len(failing) < conclusiveFailingAgents
}

// worksElsewhere reports whether the job has worked on an agent that is not suspect and may return. A lender that was isolated lately
// assumes so if the job has any success and is open to such an agent, because it may lack that agent's reports.
func (l *lender) worksElsewhere(all standings, ask Ask, now time.Time) bool {
	for agent, s := range all {
		if s.proven() && (ask.mayReturn == nil || ask.mayReturn(agent)) {
			return true
		}
	}
	isUnsuspected := func(agent jobs.AgentID) bool { return !all[agent].suspect }
	return l.doubt.accepted > 0 && now.Sub(l.isolation.at) < awaitReturnedAgents && slices.ContainsFunc(l.isolation.authors, isUnsuspected)
}

// interruptedAgentMaySucceed reports whether the job has only failed on agents on which its program never worked, and ran much longer on
// one that was interrupted, for example because its owner has returned. A lease that may have passed without progress counts only for
// an hour, and only against few failing agents.
func (l *lender) interruptedAgentMaySucceed(all standings, now time.Time) bool {
	failing := all.failing()
	if len(failing) == 0 || len(failing) >= conclusiveFailingAgents || all.anyRunsProgram(failing) {
		return false
	}
	muchLonger := LeaseWork
	for _, agent := range failing {
		muchLonger = max(muchLonger, 2*l.leases.longest[agent])
	}
	if len(failing) >= manyFailingAgents || now.Sub(l.doubt.since) > awaitBusyAgents {
		muchLonger += maxLeaseWithoutProgress
	}
	for agent, lease := range l.leases.longest {
		if s := all[agent]; s.Successes == 0 && s.RecentFailures == 0 && lease > muchLonger {
			return true
		}
	}
	return false
}

// withholds reports whether an agent gets only probes. Strong evidence against it holds even while no other agent is available.
func (b *blame) withholds(agent jobs.AgentID) bool {
	s := b.standings[agent]
	strongEvidence := s.faulty || b.jobWorks && !s.runsProgram
	return s.suspect && (b.hopeful || strongEvidence) && !b.expired
}

// excuses reports whether an agent's failures do not count as attempts.
func (b *blame) excuses(agent jobs.AgentID) bool {
	return b.withholds(agent) || b.hopeful && !b.expired && !b.standings[agent].proven()
}

// withheldAgents returns the agents that get only probes.
func (b *blame) withheldAgents() []jobs.AgentID {
	var agents []jobs.AgentID
	for agent := range b.standings {
		if b.withholds(agent) {
			agents = append(agents, agent)
		}
	}
	return agents
}

func (b *blame) health(agent jobs.AgentID) gridv1.AgentHealth {
	switch {
	case !b.withholds(agent):
		return gridv1.AgentHealth_AGENT_HEALTH_GOOD
	case b.standings[agent].faulty:
		return gridv1.AgentHealth_AGENT_HEALTH_FAULTY
	default:
		return gridv1.AgentHealth_AGENT_HEALTH_SUSPECT
	}
}
