package steward

import (
	"slices"
	"time"
)

// maxLostWinners is how many runs of a bundle may win and then end without finishing it. After that, the steward ignores the bundle's
// progress. It cannot verify progress, so a lying agent could otherwise stop every run before its end.
const maxLostWinners = 4

// judgeDuplicates stops the agent's runs that other runs have made useless, and lists those that must yield to other jobs.
func (r *round) judgeDuplicates(lastHeartbeat time.Time) {
	var shared []uint64
	for bundle := range r.session.leased {
		if len(r.leases.grants[bundle]) > 1 {
			shared = append(shared, bundle)
		}
	}
	slices.Sort(shared)
	for _, bundle := range shared {
		switch r.judgeLease(bundle, lastHeartbeat) {
		case keepRun:
			r.listBackstop(bundle)
		case yieldRun:
			r.listCopy(bundle, r.leases.grantOf(bundle, r.ask.Agent).attempt)
			r.listBackstop(bundle)
		case stopRun:
			r.leases.release(bundle, r.ask.Agent, false, r.now)
			r.answer.drop = append(r.answer.drop, Run{First: bundle, Count: 1})
		}
	}
}

// judgeLease decides about the agent's run of a bundle.
func (r *round) judgeLease(bundle uint64, lastHeartbeat time.Time) verdict {
	runs := r.rankLeases(bundle, lastHeartbeat)
	if isContested(runs) {
		r.answer.contested = append(r.answer.contested, bundle)
	}
	own := slices.IndexFunc(runs, func(c contender) bool { return c.agent == r.ask.Agent })
	c, grants := runs[own], r.leases.grants[bundle]
	// A liar gains time only by stopping the backstop, or by returning with a new lease and stopping the copy that had replaced it.
	mayRewardLiar := grants[own].isBackstop || grants[0].addedAt.After(grants[own].addedAt)
	switch v := judgeRun(c, runs[:own]); {
	case v == keepRun, c.copy && (v == yieldRun || c.hindered || !mayRewardLiar):
		return v
	case r.leases.lostWinners[bundle] < maxLostWinners:
		grants[0].hasWon = true
		return v
	}
	grants[own].isBackstop = true
	if c.copy {
		return yieldRun
	}
	return keepRun
}

// rankLeases sorts a bundle's leases so that the furthest is first, and returns their runs in the same order. A lessee counts as
// silent unless it has sent a heartbeat since the given time.
func (r *round) rankLeases(bundle uint64, since time.Time) []contender {
	var runs []contender
	for _, g := range r.leases.grants[bundle] {
		s := r.leases.sessions[g.agent]
		runs = append(runs, contender{
			progress: g.progressAt(r.now), agent: g.agent, speed: s.capability.speed(),
			silent: s.exchangedAt.Before(since), needsCopy: !g.idleSince.IsZero() || r.reasonToCopy(g) != noReason,
		})
	}
	rankRuns(runs)
	ranked := make([]grant, len(runs))
	for i, c := range runs {
		ranked[i] = *r.leases.grantOf(bundle, c.agent)
	}
	r.leases.grants[bundle] = ranked
	return runs
}

// listCopy tells the agent to give up a bundle when another job needs the slot.
func (r *round) listCopy(bundle uint64, attempt uint32) {
	r.answer.copies = appendRun(r.answer.copies, Run{First: bundle, Count: 1, Attempt: attempt})
}

// listBackstop tells the agent to mark its result if its run is a backstop, and is behind another run.
func (r *round) listBackstop(bundle uint64) {
	grants := r.leases.grants[bundle]
	own := slices.IndexFunc(grants, func(g grant) bool { return g.agent == r.ask.Agent })
	needsBackstop := func(further grant) bool { return r.reasonToCopy(further) == backstop }
	g := &grants[own]
	if g.reported.copy && slices.ContainsFunc(grants[:own], needsBackstop) {
		g.isBackstop = true
	}
	if g.isBackstop && own > 0 {
		r.answer.backstops = append(r.answer.backstops, bundle)
	}
}
