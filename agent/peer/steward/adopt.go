package steward

import (
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	gridv1 "idlegrid/proto/grid/v1"
)

// exportLeases lists the current leases for another steward to adopt.
func (l *lender) exportLeases(now time.Time) []*gridv1.Lease {
	l.leases.expire(now)
	var list []*gridv1.Lease
	for _, agent := range l.leases.lessees() {
		list = append(list, &gridv1.Lease{Agent: agent[:], Runs: runsToProto(l.leases.runsOf(agent))})
	}
	return list
}

// adopt takes over the leases that another steward granted to an agent, except for bundles that are leased here. Adopting a
// bundle repeatedly does not extend its lease, so a dishonest steward cannot block it.
func (l *lender) adopt(agent jobs.AgentID, runs []Run, led *ledger.Ledger, now time.Time) {
	l.original = false
	l.leases.expire(now)
	s := l.leases.session(agent, now)
	// If the agent's own list is newer, it may have released a bundle that the other steward still counts as leased.
	ownListIsNewer := !s.exchangedAt.IsZero() && !s.exchangedAt.Before(l.sync.startedAt)
	for bundle := range eachBundle(runs) {
		if len(s.leased) >= MaxLease {
			return
		}
		if ownListIsNewer && !s.claimed[bundle] || l.leases.isLeased(bundle) || !isOpen(led, bundle, now) {
			continue
		}
		g := grant{agent: agent, since: now}
		if last := l.leases.lastEnded(bundle); !last.since.IsZero() {
			g.since = last.resumedSince(now)
		}
		if !l.isOverdue(bundle, g.since, now) {
			l.leases.add(bundle, g, now)
		}
	}
}
