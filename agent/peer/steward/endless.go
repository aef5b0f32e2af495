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

// isFutileCopy reports whether the asking agent runs a copy of such a bundle, and will not overtake the original.
func (r *round) isFutileCopy(bundle uint64) bool {
	original := r.leases.grants[bundle][0].agent
	if original == r.ask.Agent || !r.isLongEverywhere(bundle) {
		return false
	}
	theirs, ours := r.runs.units[bundle].runOf(original), r.runs.units[bundle].runOf(r.ask.Agent)
	return theirs != nil && ours != nil &&
		ours.elapsed.Seconds()*r.session.capability.speed() < theirs.elapsed.Seconds()*r.leases.sessions[original].capability.speed()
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
