package steward

import (
	"idlegrid/jobs"
)

// maxExcusedRelapses limits a bundle's uncounted failures on suspects that have run the job successfully before. A series of bad
// inputs makes healthy agents suspect too, and must not be tried on every agent of the pool.
const maxExcusedRelapses = 3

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

// nextAttempt returns the attempt number for a lease on a bundle of the backlog.
//
// The ledger fails a unit permanently when it has failures under retries + 1 different numbers. The number therefore advances
// only for failures that count; an excused failure is retried under the same number.
func (r *round) nextAttempt(bundle uint64, failures map[jobs.AgentID]int) uint32 {
	counted, relapses := 0, 0
	for agent, runs := range failures {
		switch s := r.blame.standings[agent]; {
		case !r.blame.excuses(agent):
			counted += runs
		case s.Successes > 0 && !s.faulty:
			relapses += runs
		}
	}
	counted += max(0, relapses-maxExcusedRelapses)
	return min(r.ledger.Attempt(bundle), uint32(counted))
}

// needsTrial reports whether a failure under this lease would be final although the agent may be its cause.
func (r *round) needsTrial(attempt uint32, failures map[jobs.AgentID]int) bool {
	if attempt < r.job.Retries {
		return false
	}
	if r.blame.excuses(r.ask.Agent) {
		return true
	}
	// Without retries, a PC that has just broken could fail many units before it becomes suspect.
	mayHaveBroken := len(failures) == 0 && r.standing.proven() && r.standing.RecentFailures > 0
	return mayHaveBroken && r.anotherMaySucceed(r.blame.standings, r.ask.Agent, r.ask.Others, r.now)
}
