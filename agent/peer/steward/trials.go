package steward

import (
	"slices"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	gridv1 "idlegrid/proto/grid/v1"
)

// trialLog records failures under trial leases. Agents do not report these, so only the steward that granted the leases knows
// them. A bundle's entries are removed when it closes.
type trialLog struct {
	failedBy map[uint64][]jobs.AgentID // by open bundle
	streaks  map[jobs.AgentID]*trialStreak
}

// trialStreak is the trials that an agent has failed since its latest success.
type trialStreak struct {
	successes  uint64            // the agent's count at that time; a higher count ends the streak
	open       map[uint64]uint64 // how often it failed each bundle that has no verdict yet
	refuted    uint64            // bundles that succeeded elsewhere
	quietExits uint64            // of the trials whose failure the agent has sent as a sample
}

func newTrialLog() *trialLog {
	return &trialLog{failedBy: map[uint64][]jobs.AgentID{}, streaks: map[jobs.AgentID]*trialStreak{}}
}

// recordFailedTrials logs the agent's failed trials. It must run before renew ends their leases.
func (r *round) recordFailedTrials() {
	for _, bundle := range r.ask.FailedTrials {
		if r.session.leased[bundle] {
			r.trials.add(bundle, r.ask.Agent, r.ledger)
			if sample := r.ask.failureSample; isQuietExit(sample) && r.job.BundleOf(sample.GetUnit()) == bundle {
				r.trials.streaks[r.ask.Agent].quietExits++
			}
		}
	}
	r.trials.resolve(r.ledger, r.now)
}

func isQuietExit(sample *gridv1.FailureSample) bool {
	failure := sample.GetFailure()
	return ledger.IsQuietExit(jobs.Failure{Kind: jobs.FailureKind(failure.GetKind()), Text: failure.GetText()})
}

// add records a failed trial.
func (t *trialLog) add(bundle uint64, agent jobs.AgentID, led *ledger.Ledger) {
	if !slices.Contains(t.failedBy[bundle], agent) {
		t.failedBy[bundle] = append(t.failedBy[bundle], agent)
	}
	successes := led.History(agent).Successes
	if streak := t.streaks[agent]; streak == nil || streak.successes != successes {
		t.streaks[agent] = &trialStreak{successes: successes, open: map[uint64]uint64{}}
	}
	t.streaks[agent].open[bundle]++
}

// resolve applies the verdicts of the bundles that have closed. The log may be nil.
func (t *trialLog) resolve(led *ledger.Ledger, now time.Time) {
	if t == nil {
		return
	}
	for bundle, agents := range t.failedBy {
		if isOpen(led, bundle, now) {
			continue
		}
		delete(t.failedBy, bundle)
		succeeded := hasSucceeded(led, bundle, now)
		for _, agent := range agents {
			streak := t.streaks[agent]
			if streak.open[bundle] > 0 && succeeded {
				streak.refuted++
			}
			delete(streak.open, bundle)
		}
	}
}

// addTo adds the current streaks to the agents' histories. Each bundle counts as one unit, and repeated failures of an open one
// count each time, as reported failures do. The log may be nil.
func (t *trialLog) addTo(all standings) {
	if t == nil {
		return
	}
	for agent, streak := range t.streaks {
		if s := all[agent]; s.Successes == streak.successes {
			for _, failures := range streak.open {
				s.RecentFailures += failures
			}
			if streak.quietExits == 0 { // A quiet sample stands for all of them.
				s.RecentErrorUnits = max(s.RecentErrorUnits, uint64(len(streak.open)))
			}
			s.RecentFailures += streak.refuted
			s.RecentUnits = max(s.RecentUnits, uint64(len(streak.open))+streak.refuted) // Trials may repeat reported units.
			s.Refuted += streak.refuted
			s.QuietExits += streak.quietExits
			all[agent] = s
		}
	}
}

// hasSucceeded reports whether every unit of a bundle has an accepted outcome. It stays true after the job is sealed.
func hasSucceeded(led *ledger.Ledger, bundle uint64, now time.Time) bool {
	for unit := range eachUnit(led, bundle) {
		if u := led.Unit(unit, now); u.Attempts == 0 || u.Failure.Failed() {
			return false
		}
	}
	return true
}
