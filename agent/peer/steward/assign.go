package steward

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"
)

const (
	// LeaseWork is how much work one slot gets at once if units are short.
	LeaseWork = 5 * time.Second
	// MinWorkToKeep is the least work for which an agent keeps a frozen unit after it has released the lease.
	MinWorkToKeep = 10 * time.Second
	// MinPreemption is the least time that a unit gets if its agent pauses another unit for it.
	MinPreemption = 30 * time.Second
	// otherAgentsFirst is how long a bundle is reserved for agents that have not failed it. Without this, an agent on which
	// everything fails would take the bundle again while the others are still busy.
	otherAgentsFirst = time.Minute
)

// assign fills the agent's free slots: with bundles that have no lessee if possible, and otherwise with copies.
func (r *round) assign() {
	before := len(r.session.leased)
	idleSlots := func() int {
		return max(0, int(min(r.ask.Slots, MaxLease))-(len(r.session.leased)-before)*int(r.job.Bundle))
	}
	if exhausted := r.assignUnleased(); exhausted {
		r.assignCopies(min(idleSlots(), int(min(r.ask.CopySlots, MaxLease))))
	}
	r.session.capability.idleSlots = idleSlots()
	if r.ask.preempting {
		r.session.capability.idleSlots = 0
	}
	if !r.yielded || idleSlots() == 0 {
		r.session.yieldingSince = time.Time{}
	}
}

// assignUnleased leases bundles that have no lessee. It reports whether the agent would have got more if there were any.
func (r *round) assignUnleased() (exhausted bool) {
	wanted, bundleSize := r.leaseSize(), uint64(r.job.Bundle)
	unleased := max(len(r.leases.backlog), int((r.unleasedUnits(r.ledger, r.now)+bundleSize-1)/bundleSize))
	if share := r.share(unleased); share < unleased {
		wanted = min(wanted, share)
	}
	if wanted == 0 {
		return false
	}
	for bundle := range r.candidates() {
		r.lease(bundle, int(r.job.Bundle))
		if wanted--; wanted == 0 {
			return false
		}
	}
	return true
}

// leaseSize returns how many bundles the agent should get: LeaseWork for each slot, but at most half of an equal share of the
// unleased units, so that all agents finish at about the same time.
func (r *round) leaseSize() int {
	slots, bundleSize := uint64(min(r.ask.Slots, MaxLease)), uint64(r.job.Bundle)
	units := slots
	onlyFailed := r.standing.RecentFailures > 0 && r.blame.excuses(r.ask.Agent) // Its unit time is that of failures.
	if r.ask.UnitTime > 0 && !onlyFailed {
		units *= max(1, uint64(LeaseWork/r.ask.UnitTime))
	}
	halfShare := r.unleasedUnits(r.ledger, r.now) / (2 * uint64(len(r.leases.sessions)))
	units = max(slots, min(units, halfShare))
	return min(int((units+bundleSize-1)/bundleSize), MaxLease-len(r.session.leased))
}

// candidates iterates over the bundles without a lessee that the agent may get, in the order in which it should get them.
//
// Failed bundles normally come first, because their retries show whether the job or an agent is at fault. An agent that is in
// doubt itself gets them last: it needs units that are likely to succeed. Released bundles without a checkpoint come after new
// ones, because their last lessee may have kept them frozen and may yet resume them. Those with the least progress come first.
// A bundle that was released at once, for lack of a slot, keeps its place before the new ones.
//
// A bundle that needs more memory than the agent's other units comes last, even if it has failed. One agent after another would
// otherwise leave slots empty for it. That does not apply to a job without a success, whose retries may put it on hold.
func (r *round) candidates() iter.Seq[uint64] {
	backlog := r.leases.backlogByAge()
	jobWorks := r.ledger.Counts(r.now).Accepted > 0
	hasFailed := func(bundle uint64) bool {
		return len(r.failedRuns(bundle)) > 0 && (!jobWorks || !r.runs.memory.raisesLimit(r.ask.Agent, bundle))
	}
	failed := filter(backlog, hasFailed)
	postponed := func(bundle uint64) bool {
		if r.runs.memory.outgrown[bundle] > 0 {
			return r.runs.memory.raisesLimit(r.ask.Agent, bundle)
		}
		return r.leases.mayBeKept(bundle) && (r.ask.hasCheckpoint == nil || !r.ask.hasCheckpoint(bundle))
	}
	interrupted := filter(backlog, func(bundle uint64) bool { return !postponed(bundle) && !hasFailed(bundle) })
	released := func(yield func(uint64) bool) {
		bundles := filter(backlog, func(bundle uint64) bool { return postponed(bundle) && !hasFailed(bundle) })
		byProgress := func(a, b uint64) int { return cmp.Compare(r.leases.keptWork(a), r.leases.keptWork(b)) }
		slices.Values(slices.SortedStableFunc(bundles, byProgress))(yield)
	}

	order := []iter.Seq[uint64]{failed, interrupted, r.newBundles(), released}
	if r.blame.excuses(r.ask.Agent) || r.standing.RecentFailures > 0 && r.blame.hopeful {
		order = append(order[1:], failed)
	}
	return func(yield func(uint64) bool) {
		for _, group := range order {
			for bundle := range group {
				available := !r.leases.isLeased(bundle) && !r.session.claimed[bundle] && !r.isReservedForOthers(bundle)
				if available && !yield(bundle) {
					return
				}
			}
		}
	}
}

// newBundles iterates over the open bundles that are neither leased nor in the backlog, and moves each to the backlog.
func (r *round) newBundles() iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		// The second pass finds bundles that were closed and have reopened, as after a revocation.
		for _, from := range []uint64{r.nextNew, 0} {
			for bundle := range r.unfinishedBundles(r.ledger, from, r.now) {
				r.nextNew = max(r.nextNew, bundle+1)
				if r.leases.enqueue(bundle, r.now) && !yield(bundle) {
					return
				}
			}
		}
	}
}

func filter(bundles []uint64, keep func(uint64) bool) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for _, bundle := range bundles {
			if keep(bundle) && !yield(bundle) {
				return
			}
		}
	}
}

// isReservedForOthers reports whether another agent should have the chance to take a bundle of the backlog, because it has failed
// or the asking agent held it for too long, or it does not suit that agent.
func (r *round) isReservedForOthers(bundle uint64) bool {
	if r.lacksRoomFor(bundle) || r.awaitsLargerAgent(bundle) || r.ask.preempting && r.hasRunLong(bundle) {
		return true
	}
	if r.now.Sub(r.leases.backlog[bundle]) >= otherAgentsFirst {
		return false
	}
	if last := r.leases.lastEnded(bundle); last.agent == r.ask.Agent && r.isOverdue(bundle, last.overdueFrom(), r.now) {
		return r.ask.Others(nil)
	}
	failures := r.failedRuns(bundle)
	if failures[r.ask.Agent] == 0 {
		return r.awaitsProvenAgent(failures)
	}
	return r.blame.excuses(r.ask.Agent) || r.ask.Others(slices.AppendSeq(r.blame.withheldAgents(), maps.Keys(failures)))
}

// hasRunLong reports whether a bundle was interrupted after MinPreemption or more. Such a bundle must wait for a free slot.
// Otherwise one agent after another would pause a unit for it, and stop it again when the pause ends.
func (r *round) hasRunLong(bundle uint64) bool {
	failures := totalRuns(r.failedRuns(bundle))
	return slices.ContainsFunc(r.leases.ended[bundle], func(e endedLease) bool {
		return e.failures == failures && e.heldFor(e.endedAt) >= MinPreemption
	})
}

// lease grants the agent a bundle of the backlog, to run at most maxUnits of its open units.
func (r *round) lease(bundle uint64, maxUnits int) {
	last, failures := r.leases.lastEnded(bundle), r.failedRuns(bundle)
	g := grant{agent: r.ask.Agent, since: r.now, idleSince: r.now, attempt: r.nextAttempt(bundle, failures), failures: totalRuns(failures)}
	if g.failures > 0 && g.failures == last.failures {
		g.attempt = min(last.attempt, r.ledger.Attempt(bundle)) // The last run was interrupted, and its checkpoints are valid only under its number.
	}
	if last.agent == g.agent && failures[g.agent] == 0 {
		g.since = last.resumedSince(r.now)
	}
	r.leases.add(bundle, g, r.now)
	r.announce(bundle, g.attempt, r.needsTrial(bundle, g.attempt, failures), maxUnits)
}

// announce adds a new lease to the answer.
func (r *round) announce(bundle uint64, attempt uint32, trial bool, maxUnits int) {
	run := Run{First: bundle, Count: 1, Attempt: attempt, Trial: trial}
	open := r.ledger.OpenUnits(bundle, r.now)
	if _, size := r.job.BundleUnits(bundle); uint64(min(len(open), maxUnits)) < size {
		run.Units = open[:min(len(open), maxUnits)]
	}
	r.answer.lend = appendRun(r.answer.lend, run)
}
