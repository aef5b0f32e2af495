package steward

import (
	"time"

	"idlegrid/jobs/ledger"
)

// runawayFactor is how many times longer than the slowest successful unit a runaway has run.
const runawayFactor = 4

// RunawayAfter returns the time beyond which a unit has run far longer than the slowest success.
func RunawayAfter(longestSuccess time.Duration) time.Duration {
	return max(maxFrozen, runawayFactor*longestSuccess)
}

// runawayLimit caches the time beyond which a unit is a runaway.
type runawayLimit struct {
	after   time.Duration
	applies bool

	at       time.Time
	accepted uint64
}

// isRunaway reports whether an open bundle has run far longer than the finished ones, as an endless loop does. One run of its first
// open unit, with the checkpoint that it resumed, must have lasted longer than maxFrozen, and than runawayFactor times the slowest
// success. The bundle stays a runaway while it waits or moves to another agent, until that unit succeeds or fails.
//
// No bundle is a runaway while such units outnumber the successes: a few units that exit early say nothing about the others.
func (l *lender) isRunaway(bundle uint64, led *ledger.Ledger, now time.Time) bool {
	u := l.runs.units[bundle]
	if u == nil || u.longest <= maxFrozen {
		return false
	}
	limit := l.runs.runawayLimit(led, now)
	return limit.applies && u.longest > limit.after && led.Unit(u.unit, now).Status == ledger.Open
}

func (log *runLog) runawayLimit(led *ledger.Ledger, now time.Time) runawayLimit {
	accepted := led.Counts(now).Accepted
	if log.limit.at.Equal(now) && log.limit.accepted == accepted {
		return log.limit
	}
	after := RunawayAfter(led.LongestSuccess())
	var beyond uint64
	for bundle, u := range log.units {
		if u.longest > after && isOpen(led, bundle, now) {
			beyond++
		}
	}
	log.limit = runawayLimit{after: after, applies: accepted >= max(1, beyond), at: now, accepted: accepted}
	return log.limit
}

// waitingRunaways counts the units without a lessee for which no PC should be woken, because they may be endless loops. Awake agents still
// run them. A submitter who expects very uneven units lifts this rule by stating a timeout.
func (l *lender) waitingRunaways(led *ledger.Ledger, now time.Time) (units uint64) {
	if !l.job.TimeoutIsDefault {
		return 0
	}
	for bundle := range l.runs.units {
		if !l.leases.isLeased(bundle) && l.isRunaway(bundle, led, now) {
			units += uint64(len(led.OpenUnits(bundle, now)))
		}
	}
	return units
}
