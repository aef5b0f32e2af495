package steward

import (
	"cmp"
	"slices"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

// MaxUnfinishedUnits bounds the unfinished units that a summary lists.
const MaxUnfinishedUnits = 10000

// MaxReportWait is how long a worker lets finished units wait for the rest of their bundle. A crash then loses no more work than it
// does of a unit with checkpoints.
const MaxReportWait = manifest.DefaultCheckpoint

// CompareUnfinished orders units by their run time, longest first, and then by state and number.
func CompareUnfinished(a, b *gridv1.UnfinishedUnit) int {
	return cmp.Or(cmp.Compare(b.GetMinutes(), a.GetMinutes()), cmp.Compare(b.GetState(), a.GetState()), cmp.Compare(a.GetUnit(), b.GetUnit()))
}

// listUnfinished returns the first of a shard's unfinished units, in the order of CompareUnfinished.
func (l *lender) listUnfinished(led *ledger.Ledger, most int, now time.Time) []*gridv1.UnfinishedUnit {
	var list []*gridv1.UnfinishedUnit
	plain := map[gridv1.UnitState]int{} // counts the units that rank only by their numbers
	add := func(bundle uint64) {
		open := led.OpenUnits(bundle, now)
		for _, unit := range open {
			u := l.describeUnit(bundle, unit, len(open) == 1)
			if u.GetMinutes() == 0 {
				if plain[u.GetState()]++; plain[u.GetState()] > most {
					continue
				}
			}
			list = append(list, u)
		}
	}
	for bundle := range l.unfinishedBundles(led, 0, now) {
		if l.leases.isLeased(bundle) || l.runs.units[bundle] != nil || plain[gridv1.UnitState_UNIT_STATE_WAITING] < most {
			add(bundle)
		}
	}
	slices.SortFunc(list, CompareUnfinished)
	return list[:min(len(list), most)]
}

// describeUnit uses only facts that do not change while a leased unit is frozen. Heartbeats describe whole bundles, so a unit
// is known to run only if it is its bundle's only open unit, or has been the first one for longer than a result waits for its report.
func (l *lender) describeUnit(bundle, unit uint64, isOnly bool) *gridv1.UnfinishedUnit {
	u := &gridv1.UnfinishedUnit{Unit: unit}
	if timed := l.runs.units[bundle]; timed != nil && timed.unit == unit {
		u.Minutes, u.Restarts = wholeMinutes(timed.longest), timed.restarts
	}
	hasStarted := func(g grant) bool { return !g.isDescribed || g.reported.ownTime() > 0 }
	isCurrent := isOnly || u.GetMinutes() > wholeMinutes(MaxReportWait)
	if grants := l.leases.grants[bundle]; isCurrent && slices.ContainsFunc(grants, hasStarted) {
		u.State = gridv1.UnitState_UNIT_STATE_RUNNING
	} else if len(grants) > 0 {
		u.State = gridv1.UnitState_UNIT_STATE_LEASED
	}
	return u
}

// IsUnleased reports whether this agent grants a shard's leases, and knows that a bundle has no lessee.
func (s *Steward) IsUnleased(shard jobs.ShardID, bundle uint64) bool {
	stewards, now := s.placement.stewards(shard, s.o.Members()), time.Now()
	if len(stewards) == 0 || stewards[0].ID != s.o.Self || s.behind(now) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.shards[shard]
	if l == nil || l.opensIn(now) > 0 {
		return false
	}
	l.leases.expire(now)
	return !l.leases.isLeased(bundle)
}
