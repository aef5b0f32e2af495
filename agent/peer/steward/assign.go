package steward

import (
	"iter"
	"slices"
	"time"
)

const (
	// leaseWork is how much work one slot gets at once if units are short.
	leaseWork = 5 * time.Second
	// otherAgentsFirst is how long a bundle is reserved for agents that have not failed it. Without this, an agent on which
	// everything fails would take the bundle again while the others are still busy.
	otherAgentsFirst = time.Minute
)

// assign leases bundles to the agent.
func (r *round) assign() {
	wanted := r.leaseSize()
	if wanted == 0 {
		return
	}
	for bundle := range r.candidates() {
		if r.session.claimed[bundle] || r.isReservedForOthers(bundle) {
			continue
		}
		r.lease(bundle)
		if wanted--; wanted == 0 {
			return
		}
	}
}

// leaseSize returns how many bundles the agent should get: leaseWork for each slot, but at most half of an equal share of the
// unleased units, so that all agents finish at about the same time.
func (r *round) leaseSize() int {
	slots, bundleSize := uint64(min(r.ask.Slots, MaxLease)), uint64(r.job.Bundle)
	units := slots
	if r.ask.UnitTime > 0 {
		units *= max(1, uint64(leaseWork/r.ask.UnitTime))
	}
	halfShare := r.unleasedUnits(r.ledger, r.now) / (2 * uint64(len(r.leases.sessions)))
	units = max(slots, min(units, halfShare))
	return min(int((units+bundleSize-1)/bundleSize), MaxLease-len(r.session.leased))
}

// candidates iterates over the open bundles without a lessee, in the order in which they are leased. A candidate stays in the
// backlog unless the caller leases it.
func (r *round) candidates() iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for _, bundle := range r.leases.backlogByAge() {
			if !yield(bundle) {
				return
			}
		}
		// The second pass finds bundles that were closed and have reopened, as after a revocation.
		for _, from := range []uint64{r.nextNew, 0} {
			for bundle := range openBundles(r.ledger, from, r.now) {
				r.nextNew = max(r.nextNew, bundle+1)
				if r.leases.enqueue(bundle, r.now) && !yield(bundle) {
					return
				}
			}
		}
	}
}

// isReservedForOthers reports whether the agent failed a bundle of the backlog or held it for too long, and another agent should
// have the chance to take it.
func (r *round) isReservedForOthers(bundle uint64) bool {
	entry := r.leases.backlog[bundle]
	if r.now.Sub(entry.since) >= otherAgentsFirst {
		return false
	}
	if entry.last.agent == r.ask.Agent && r.isOverdue(bundle, entry.last.since, r.now) {
		return r.ask.Others(nil)
	}
	failedBy := r.ledger.FailedBy(bundle)
	return slices.Contains(failedBy, r.ask.Agent) && r.ask.Others(failedBy)
}

// lease grants the agent a bundle of the backlog.
func (r *round) lease(bundle uint64) {
	g := grant{agent: r.ask.Agent, since: r.now}
	if entry := r.leases.backlog[bundle]; entry.last.agent == g.agent && !slices.Contains(r.ledger.FailedBy(bundle), g.agent) {
		g.since = entry.resumedSince(r.now)
	}
	r.leases.add(bundle, g)

	run := Run{First: bundle, Count: 1, Attempt: r.ledger.Attempt(bundle)}
	_, size := r.job.BundleUnits(bundle)
	if open := r.ledger.OpenUnits(bundle, r.now); uint64(len(open)) < size {
		run.Units = open
	}
	r.answer.lend = appendRun(r.answer.lend, run)
}
