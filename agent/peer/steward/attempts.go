package steward

import (
	"idlegrid/jobs"
)

// maxDoubtfulExcuses limits a bundle's uncounted failures when its input is the likely cause, so that it is not tried on every
// agent of the pool. That applies to suspects that have run the job before, because a series of bad inputs makes healthy agents
// suspect too, and to all agents that are not faulty once a proven one has failed the bundle.
const maxDoubtfulExcuses = 3

// failedRuns returns how often each agent has failed a bundle, including trials.
func (r *round) failedRuns(bundle uint64) map[jobs.AgentID]int {
	runs := r.ledger.FailedRuns(bundle)
	for _, agent := range r.trials.failedBy[bundle] {
		if runs == nil {
			runs = map[jobs.AgentID]int{}
		}
		runs[agent]++
	}
	return runs
}

func totalRuns(byAgent map[jobs.AgentID]int) (total int) {
	for _, runs := range byAgent {
		total += runs
	}
	return total
}

// nextAttempt returns the attempt number for a lease on a bundle of the backlog.
//
// The ledger fails a unit permanently when it has failures under retries + 1 different numbers. The number therefore advances
// only for failures that count; an excused failure is retried under the same number.
func (r *round) nextAttempt(bundle uint64, failures map[jobs.AgentID]int) uint32 {
	counted, doubtful, failedOnProven := 0, 0, r.failedOnProven(failures)
	for agent, runs := range failures {
		switch s := r.blame.standings[agent]; {
		case r.runs.memory.isTooSmall(agent, bundle) && !r.runs.memory.isTooSmall(r.ask.Agent, bundle): // This run gets more memory.
		case !r.blame.excuses(agent):
			counted += runs
		case !s.faulty && (s.Successes > 0 || failedOnProven):
			doubtful += runs
		}
	}
	counted += max(0, doubtful-maxDoubtfulExcuses)
	return min(r.ledger.Attempt(bundle), uint32(counted))
}

func (r *round) failedOnProven(failures map[jobs.AgentID]int) bool {
	for agent := range failures {
		if r.blame.standings[agent].proven() {
			return true
		}
	}
	return false
}

// awaitsProvenAgent reports whether a failed bundle should go to an idle agent that can run the job, and not to the asking one.
// Only a failure there shows that the bundle's input is the cause.
func (r *round) awaitsProvenAgent(failures map[jobs.AgentID]int) bool {
	if len(failures) == 0 || r.standing.proven() {
		return false
	}
	for agent, s := range r.leases.sessions {
		if s.capability.idleSlots > 0 && failures[agent] == 0 && r.blame.standings[agent].proven() {
			return true
		}
	}
	return false
}

// needsTrial reports whether a failure under this lease would be final although the agent may be its cause.
func (r *round) needsTrial(bundle uint64, attempt uint32, failures map[jobs.AgentID]int) bool {
	if attempt < r.job.Retries {
		return false
	}
	if len(failures) == 0 && r.hasLargerAgent(bundle) {
		return true // Even without retries, a unit that is too large here must get to that agent.
	}
	if r.blame.excuses(r.ask.Agent) {
		return r.standing.faulty || !r.failedOnProven(failures) || len(failures) <= maxDoubtfulExcuses
	}
	// A PC that has just broken must not use up a unit's attempts alone before it becomes suspect.
	failedOnlyHere := len(failures) == min(1, failures[r.ask.Agent])
	mayHaveBroken := failedOnlyHere && r.standing.proven() && r.standing.RecentFailures > 0
	return mayHaveBroken && r.anotherMaySucceed(r.blame.standings, r.ask.Agent, r.ask.Others, r.now)
}
