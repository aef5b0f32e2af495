package steward

import "time"

// renew brings the agent's leases in line with the bundles that it holds.
func (r *round) renew() {
	claimed := map[uint64]bool{}
	for bundle, attempt := range eachBundle(r.ask.Held) {
		if r.acceptClaim(bundle, attempt) {
			claimed[bundle] = true
		} else {
			r.answer.drop = append(r.answer.drop, Run{First: bundle, Count: 1})
		}
	}
	lastRenewal := r.session.renewedAt
	r.session.renewedAt, r.session.exchangedAt, r.session.claimed = r.now, r.now, claimed
	for bundle := range r.session.leased {
		g := r.leases.grantOf(bundle, r.ask.Agent)
		g.addTransfers(r.ask.TransferBytes, lastRenewal, r.now)
		switch {
		case !claimed[bundle]:
			r.leases.release(bundle, r.ask.Agent, true, r.now)
		case r.isOverdue(bundle, g.overdueFrom(), r.now):
			r.leases.release(bundle, r.ask.Agent, false, r.now)
		default:
			r.recordProgress(bundle, g)
		}
	}
}

// acceptClaim reports whether the agent may keep running a bundle that it holds, and restores its lease if it is entitled to
// one. Without a lease it may run the bundle until another agent gets one.
func (r *round) acceptClaim(bundle uint64, attempt uint32) bool {
	if !isOpen(r.ledger, bundle, r.now) {
		return r.session.leased[bundle] && r.mayOverrideFailure(bundle)
	}
	if r.session.leased[bundle] {
		r.leases.grantOf(bundle, r.ask.Agent).attempt = attempt // An adopted lease lacks it.
		return true
	}
	if g, ok := r.restorableGrant(bundle, attempt); ok && len(r.session.leased) < MaxLease {
		r.leases.add(bundle, g, r.now)
		return true
	}
	return !r.leases.isLeased(bundle)
}

// restorableGrant returns the lease that the agent may have on a bundle which is not leased to it here.
//
// An agent that reports progress gets one even beside another lessee, and judgeDuplicates then chooses between them. So does a former
// lessee, which has resumed a frozen unit or regained contact. Its lease starts afresh only if other agents had a TTL in which to take
// the bundle. Any other claim is accepted only while leases from another steward, or from before a restart, may be alive.
func (r *round) restorableGrant(bundle uint64, attempt uint32) (g grant, ok bool) {
	former, wasLessee := r.leases.endedLeaseOf(bundle, r.ask.Agent)
	if !wasLessee {
		_, hasProgress := r.ask.progress[bundle]
		expected := r.now.Before(r.claimsUntil) && !r.leases.isLeased(bundle)
		return grant{agent: r.ask.Agent, since: r.now, attempt: attempt, unverified: !expected}, expected || hasProgress
	}
	g = former.grant
	g.since, g.idleSince, g.hasWon = former.resumedSince(r.now), time.Time{}, false
	if heldThroughout := r.session.claimed[bundle]; !heldThroughout && r.now.Sub(former.endedAt) >= r.leases.ttl {
		g.since = r.now
	}
	return g, !r.isOverdue(bundle, g.overdueFrom(), r.now)
}
