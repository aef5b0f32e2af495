package steward

// renew brings the agent's leases in line with the bundles that it holds.
func (r *round) renew() {
	r.session.renewedAt, r.session.exchangedAt = r.now, r.now
	r.session.claimed = map[uint64]bool{}
	for bundle := range eachBundle(r.ask.Held) {
		if r.acceptClaim(bundle) {
			r.session.claimed[bundle] = true
		} else {
			r.answer.drop = append(r.answer.drop, Run{First: bundle, Count: 1})
		}
	}
	for bundle := range r.session.leased {
		if !r.session.claimed[bundle] || r.isOverdue(bundle, r.leases.grantOf(bundle, r.ask.Agent).since, r.now) {
			r.leases.release(bundle, r.ask.Agent, r.now)
		}
	}
}

// acceptClaim reports whether the agent may keep running a bundle that it holds, and restores its lease if it is entitled to
// one. Without a lease it may run the bundle until another agent gets one.
func (r *round) acceptClaim(bundle uint64) bool {
	if !isOpen(r.ledger, bundle, r.now) {
		return false
	}
	if r.leases.isLeased(bundle) {
		return r.session.leased[bundle]
	}
	if g, ok := r.restorableGrant(bundle); ok && len(r.session.leased) < MaxLease {
		r.leases.add(bundle, g)
	}
	return true
}

// restorableGrant returns the lease that the agent may have on a bundle which is not leased here. This lender may have lost
// contact with the agent, or the lease may come from another steward or from before a restart.
func (r *round) restorableGrant(bundle uint64) (g grant, ok bool) {
	if last := r.leases.backlog[bundle].last; last.agent == r.ask.Agent {
		return last, !r.isOverdue(bundle, last.since, r.now)
	}
	return grant{agent: r.ask.Agent, since: r.now}, r.now.Before(r.claimsUntil)
}
