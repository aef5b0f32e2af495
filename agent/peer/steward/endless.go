package steward

import (
	"time"

	"idlegrid/jobs/ledger"
)

// A job that states no timeout may run an endless loop for the grid's maximum time. The rules here keep such a loop from taking
// further slots, and from waking PCs. A submitter who expects very uneven units lifts them by stating a timeout.

// isLongEverywhere reports whether a bundle has run far longer than the finished ones on two agents. Its input is then the cause,
// and not a PC that hangs, so copies do not help.
func (r *round) isLongEverywhere(bundle uint64) bool {
	u := r.runs.units[bundle]
	if !r.job.TimeoutIsDefault || u == nil || len(u.runs) < 2 {
		return false
	}
	limit, longRuns := r.runs.runawayLimit(r.ledger, r.now), 0
	for _, run := range u.runs {
		if run.elapsed > limit.after {
			longRuns++
		}
	}
	return limit.accepted > 0 && longRuns >= 2
}

// waitingRunaways counts the units without a lessee for which no PC should be woken. Awake agents still run them.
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
