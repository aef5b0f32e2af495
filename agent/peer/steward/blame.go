package steward

import (
	"maps"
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

	awaitsAbsent bool // see awaitsAbsentAgents; it implies hopeful
}

// assessBlame rates the agents. It uses only Agent, Others and Absent of ask, and Agent may be zero.
func (l *lender) assessBlame(led *ledger.Ledger, ask Ask, now time.Time) *blame {
	all, counts := rateAgents(led, l.trials), led.Counts(now)
	l.doubt.update(counts.Accepted, len(all.failing()) > 0, l.onHold, now)
	awaitsAbsent := l.awaitsAbsentAgents(all, ask, now)
	return &blame{
		standings:    all,
		awaitsAbsent: awaitsAbsent,
		jobWorks:     counts.Accepted >= provenJobSuccesses,
		hopeful: awaitsAbsent || all[ask.Agent].proven() || l.anotherMaySucceed(all, ask.Agent, ask.Others, now) ||
			counts.Failed == 0 && l.absentAgentMaySucceed(all, now),
		expired: l.doubt.expired(now),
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

// absentAgentMaySucceed reports whether the job has only failed on agents on which its program never worked, and did better on one
// that may have no cores now, for example because its owner has returned. Doing better means a success, or a run that lasted much
// longer than the failed ones before it was interrupted. A lease that may have passed without progress counts only for an hour,
// and only against few failing agents.
func (l *lender) absentAgentMaySucceed(all standings, now time.Time) bool {
	failing := all.failing()
	if len(failing) == 0 || len(failing) >= conclusiveFailingAgents || all.anyRunsProgram(failing) {
		return false
	}
	muchLonger, anySuspect := LeaseWork, false
	for _, agent := range failing {
		muchLonger, anySuspect = max(muchLonger, 2*l.leases.longest[agent]), anySuspect || all[agent].suspect
	}
	if len(failing) >= manyFailingAgents || now.Sub(l.doubt.since) > awaitBusyAgents {
		muchLonger += maxLeaseWithoutProgress
	}
	for agent, lease := range l.leases.longest {
		if s := all[agent]; s.Successes == 0 && s.RecentFailures == 0 && lease > muchLonger {
			return true
		}
	}
	// A success says little about one or two other units, whose inputs may be bad.
	return anySuspect && slices.ContainsFunc(slices.Collect(maps.Values(all)), standing.proven)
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
