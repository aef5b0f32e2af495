package verify

import (
	"cmp"
	"maps"
	"slices"

	"idlegrid/jobs"
	"idlegrid/jobs/lists"
)

const (
	// maxVotes bounds the answers of one unit, and maxDistinct does so while no two of them agree.
	maxVotes    = 9
	maxDistinct = 5
	// maxDiscarded bounds the runs of one unit that give no answer.
	maxDiscarded = 3
	// maxFollowed is how many disputes of each PC get further runs. It bounds the work for a program that is not reproducible.
	maxFollowed = 24
	// A PC that was outvoted but not convicted is examined on widenBy more units, at most maxWidenings times.
	widenBy      = 8
	maxWidenings = 2
)

// request asks for a run of each of its units on one of some PCs.
type request struct {
	units []uint64
	on    []jobs.AgentID
}

// openRequests covers the units that need another run and can get one. Units that ran on the same PCs share a request, because
// a list of PCs for each unit would take gigabytes.
func (q *inquiry) openRequests() (requests []request) {
	disputers := q.mostDisputed()
	index := map[string]int{} // of requests, by unit.history
	for _, u := range q.units {
		if !q.needsRun(u) {
			continue
		}
		history := u.history()
		i, known := index[history]
		if !known {
			i, requests = len(requests), append(requests, request{on: q.candidates(u, disputers)})
			index[history] = i
		}
		requests[i].units = append(requests[i].units, u.original().Unit)
	}
	return slices.DeleteFunc(requests, func(r request) bool { return len(r.on) == 0 })
}

// candidates returns the PCs that may run a unit now, without the disputers unless only those remain.
func (q *inquiry) candidates(u *unit, disputers map[jobs.AgentID]bool) []jobs.AgentID {
	on := slices.DeleteFunc(slices.Clone(q.available), func(pc jobs.AgentID) bool { return !q.mayRun(u, pc) })
	if others := slices.DeleteFunc(slices.Clone(on), func(pc jobs.AgentID) bool { return disputers[pc] }); len(others) > 0 {
		return others
	}
	return on
}

func (q *inquiry) needsRun(u *unit) bool {
	if u.original().Problem != "" || slices.ContainsFunc(u.original().PCs, q.isFaulty) || len(u.discarded) >= maxDiscarded {
		return false
	}
	t := q.tally(u)
	if !t.disputed() {
		return len(t.runs) < 2
	}
	hopeless := len(t.runs) >= maxVotes || t.top == 1 && len(t.runs) >= maxDistinct
	return !hopeless && !q.decided(u, t) && q.follow(u, t)
}

// follow reports whether a dispute gets further runs, and counts it against its PCs the first time.
func (q *inquiry) follow(u *unit, t tally) bool {
	if u.followed {
		return true
	}
	u.followed = slices.ContainsFunc(t.runs, func(r Run) bool { return q.followed[r.PCs[0]] < maxFollowed })
	for _, r := range t.runs {
		if u.followed {
			q.followed[r.PCs[0]]++
		}
	}
	return u.followed
}

// mostDisputed returns the quarter of the PCs whose answers are contradicted most. Other PCs are preferred for further runs,
// because a faulty PC may finish at once and so take most checks.
func (q *inquiry) mostDisputed() map[jobs.AgentID]bool {
	disputes := map[jobs.AgentID]int{}
	for _, u := range q.units {
		t := q.tally(u)
		for _, r := range t.runs {
			if t.disputed() && (t.behind(r) || t.lead == 0) {
				disputes[r.PCs[0]]++
			}
		}
	}
	ranked := slices.SortedFunc(maps.Keys(disputes), func(a, b jobs.AgentID) int { return cmp.Or(disputes[b]-disputes[a], a.Compare(b)) })
	return lists.Set(ranked[:min(len(ranked), len(q.available)/4)])
}

// widen gathers more evidence about the PCs that were outvoted: more of their own units or, if they have too few, runs on them of
// units that are already in the sample. It does nothing if so many were outvoted that the program must be the cause.
func (q *inquiry) widen() (units []uint64, probes []request) {
	suspects := q.outvoted(false)
	if len(suspects) > max(3, len(q.pcs())/4) {
		return nil, nil
	}
	for _, pc := range slices.SortedFunc(maps.Keys(suspects), jobs.AgentID.Compare) {
		if q.widened[pc]++; q.widened[pc] > maxWidenings {
			continue
		}
		var own []uint64
		if r := q.sample.byPC[pc]; r != nil && suspects[pc] == q.outvoted(true)[pc] { // Shared runs would not tell their PCs apart.
			own = q.unexamined(r.units, widenBy)
		}
		more := q.probes(pc, widenBy-len(own))
		units = append(append(units, own...), q.unexamined(q.spareUnits(), widenBy-len(own)-len(more))...)
		probes = append(probes, more...)
	}
	return units, probes
}

// unexamined returns at most n of the units that are not in the sample yet.
func (q *inquiry) unexamined(units []uint64, n int) []uint64 {
	units = slices.DeleteFunc(slices.Clone(units), func(unit uint64) bool { return q.byUnit[unit] != nil })
	return units[:min(len(units), n)]
}

// spareUnits returns the units that the sample keeps of all PCs that are not convicted.
func (q *inquiry) spareUnits() (units []uint64) {
	for _, pc := range q.pcs() {
		if r := q.sample.byPC[pc]; r != nil && !q.isFaulty(pc) {
			units = append(units, r.units...)
		}
	}
	return units
}

// probes returns at most n requests that run undisputed units on one PC.
func (q *inquiry) probes(pc jobs.AgentID, n int) (probes []request) {
	if !slices.Contains(q.available, pc) {
		return nil
	}
	for _, u := range q.units {
		if len(probes) < n && q.mayRun(u, pc) && !slices.ContainsFunc(u.original().PCs, q.isFaulty) && len(q.tally(u).votes) == 1 {
			probes = append(probes, request{units: []uint64{u.original().Unit}, on: []jobs.AgentID{pc}})
		}
	}
	return probes
}

// batches merges requests into few jobs. Each request keeps at least half of its PCs, so a first round has about two batches.
func (q *inquiry) batches(requests []request) []Batch {
	type group struct {
		units []uint64
		on    []jobs.AgentID
		least int
	}
	var groups []*group
	place := func(r request) {
		least, allowed := (len(r.on)+1)/2, lists.Set(r.on)
		for _, g := range groups {
			common := slices.DeleteFunc(slices.Clone(g.on), func(pc jobs.AgentID) bool { return !allowed[pc] })
			if len(common) >= max(g.least, least) {
				g.units, g.on, g.least = append(g.units, r.units...), common, max(g.least, least)
				return
			}
		}
		groups = append(groups, &group{units: r.units, on: r.on, least: least})
	}
	for _, r := range requests {
		place(r)
	}
	batches := make([]Batch, len(groups))
	for i, g := range groups {
		on := lists.Set(g.on)
		batches[i] = Batch{
			Units: slices.Compact(slices.Sorted(slices.Values(g.units))),
			Avoid: slices.DeleteFunc(q.pcs(), func(pc jobs.AgentID) bool { return on[pc] }),
		}
	}
	return batches
}
