package steward

import (
	"slices"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

const (
	// An agent is suspect after at least minSuspectStreak and at most maxSuspectStreak failures in a row. Between the two, the
	// limit is the first streak that the job's failure rate on other agents makes less likely than unlikelyStreak.
	minSuspectStreak = 3
	maxSuspectStreak = 12
	unlikelyStreak   = 0.001
	// provenJobSuccesses is how many accepted units show that a job generally works.
	provenJobSuccesses = 10
)

// standing is what an agent's results say about its ability to run a job.
type standing struct {
	ledger.History      // including failed trials
	suspect        bool // it has failed too many units in a row
	faulty         bool // and as many of them succeeded on other agents
	// runsProgram is set if the program has worked on the agent: it has succeeded, or given quiet exits that seem to be the
	// program's answer. A shard does not wait for absent agents on account of such an agent's failures.
	runsProgram bool
	// onlyExitsQuietly is set if its recent failures are such quiet exits, except on one or two units.
	onlyExitsQuietly bool
}

// proven reports whether the agent has shown that it can run the job, and nothing since suggests otherwise.
func (s standing) proven() bool { return s.Successes > 0 && !s.suspect }

// standings holds the standing of each agent of a shard. The zero standing is that of an agent without results.
type standings map[jobs.AgentID]standing

// rateAgents computes the standings from a shard's ledger and its failed trials, which may be nil.
func rateAgents(led *ledger.Ledger, trials *trialLog) standings {
	all := standings{}
	var successes, failures uint64
	mixedAnswers := false // an agent has had both successes and quiet exits
	for agent, history := range led.Histories() {
		all[agent] = standing{History: history}
		successes += history.Successes
		failures += history.EarlierFailures
		mixedAnswers = mixedAnswers || history.Successes > 0 && history.QuietExits > 0
	}
	quietExitsPlausible := mixedAnswers || successes < provenJobSuccesses
	trials.addTo(all)
	for agent, s := range all {
		limit := suspectStreak(successes-s.Successes, failures-s.EarlierFailures)
		s.suspect, s.faulty = s.RecentFailures >= limit, s.Refuted >= limit
		exitsQuietly := quietExitsPlausible && s.QuietExits > 0 && s.Refuted == 0
		s.runsProgram = s.Successes > 0 || exitsQuietly
		s.onlyExitsQuietly = exitsQuietly && s.RecentErrorUnits < minSuspectStreak
		all[agent] = s
	}
	return all
}

// suspectStreak returns how many failures in a row are unlikely to be chance, given the results of agents that can run the job.
func suspectStreak(successes, failures uint64) uint64 {
	failureRate := float64(failures) / float64(max(1, successes+failures))
	streak, chance := uint64(1), failureRate
	for streak < minSuspectStreak || chance >= unlikelyStreak && streak < maxSuspectStreak {
		streak, chance = streak+1, chance*failureRate
	}
	return streak
}

// failing returns the agents whose latest result is a failure.
func (all standings) failing() []jobs.AgentID {
	var agents []jobs.AgentID
	for agent, s := range all {
		if s.RecentFailures > 0 {
			agents = append(agents, agent)
		}
	}
	return agents
}

func (all standings) anyRunsProgram(agents []jobs.AgentID) bool {
	return slices.ContainsFunc(agents, func(agent jobs.AgentID) bool { return all[agent].runsProgram })
}
