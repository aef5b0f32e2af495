package steward

import (
	"cmp"
	"slices"
	"time"

	"idlegrid/jobs/ledger"
	gridv1 "idlegrid/proto/grid/v1"
)

// MaxRunaways limits the runaways that a summary lists.
const MaxRunaways = 5

// runTimes summarises the run log. It returns nil if there is nothing to report.
func (l *lender) runTimes(led *ledger.Ledger, now time.Time) *gridv1.RunTimes {
	log, awaitingMemory := l.runs, l.bundlesAwaitingMemory(now)
	if log.prune(led, now); len(log.units) == 0 && log.restarts == 0 && awaitingMemory == 0 {
		return nil
	}
	times := &gridv1.RunTimes{
		LongestSuccessSeconds: uint32(led.LongestSuccess() / time.Second),
		Restarts:              log.restarts, LostMinutes: wholeMinutes(log.lost), Checkpointed: log.checkpointed, AwaitingMemory: awaitingMemory,
	}
	var runaways []*timedUnit
	for bundle, u := range log.units {
		if l.isRunaway(bundle, led, now) {
			runaways = append(runaways, u)
		}
		if most := times.GetMostRestarted(); u.outranks(most, u.restarts, most.GetRestarts()) {
			times.MostRestarted = u.unitTime(u.longest)
		}
		for _, g := range l.leases.grants[bundle] {
			if run, longest := u.runOf(g.agent), times.GetLongest(); run != nil && u.outranks(longest, wholeMinutes(run.elapsed), longest.GetMinutes()) {
				times.Longest = u.unitTime(run.elapsed)
			}
		}
	}
	slices.SortFunc(runaways, func(a, b *timedUnit) int { return cmp.Compare(a.unit, b.unit) })
	times.RunawayCount = uint32(len(runaways))
	for _, u := range runaways[:min(len(runaways), MaxRunaways)] {
		times.Runaways = append(times.Runaways, u.unitTime(u.longest))
	}
	return times
}

// outranks reports whether a unit has a higher value than the best one so far, which may be nil. The lower number wins a tie.
func (u *timedUnit) outranks(best *gridv1.UnitTime, value, bestValue uint32) bool {
	return value > bestValue || value == bestValue && u.unit < best.GetUnit()
}

func (u *timedUnit) unitTime(elapsed time.Duration) *gridv1.UnitTime {
	return &gridv1.UnitTime{Unit: u.unit, Minutes: wholeMinutes(elapsed), Restarts: u.restarts}
}

func wholeMinutes(d time.Duration) uint32 { return uint32(d / time.Minute) }
