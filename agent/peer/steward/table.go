package steward

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"idlegrid/jobs"
)

// maxEndedLeases limits the former lessees that are remembered for a bundle.
const maxEndedLeases = 4

// leaseTable records which agents hold which bundles of a shard. It makes no scheduling decisions.
//
// A bundle is leased, in the backlog, or neither: it is then new or closed.
type leaseTable struct {
	ttl         time.Duration           // how long a lease outlives its lessee's last exchange
	grants      map[uint64][]grant      // by bundle; the furthest first, and never empty
	backlog     map[uint64]time.Time    // since when each bundle has been waiting for a lessee
	ended       map[uint64][]endedLease // by open bundle, oldest first
	lostWinners map[uint64]int          // by open bundle: the leases with hasWon that have ended
	sessions    map[jobs.AgentID]*session
	longest     map[jobs.AgentID]time.Duration // the duration of each agent's longest lease that has ended

	nextExpiry time.Time // no session expires earlier
}

// grant is one agent's lease on one bundle.
type grant struct {
	agent   jobs.AgentID
	since   time.Time
	attempt uint32
	// addedAt is when the lease began or was last restored. Unlike since, it never includes the time of an earlier lease.
	addedAt time.Time
	// failures is the number of failed runs that the bundle had when the lease began. It is 0 for an adopted lease.
	failures int
	// reported is the run's progress as of reportedAt.
	reported   progress
	reportedAt time.Time
	// isDescribed means that the last heartbeat showed whether the bundle has started. It does not if all its units are young.
	isDescribed bool
	// idleSince is since when none of the bundle's units is known to have been executing. It is zero if one is.
	idleSince time.Time
	// unverified means that the agent has the lease only because it reported progress.
	unverified bool
	// isBackstop means that this run may race a further run without a known problem, so its result warns the submitter.
	isBackstop bool
	// hasWon means that a backstop or an older copy was stopped for this run, or a run that is not a copy was told to stop or yield.
	hasWon bool
	// transferBytes is the most that the lessee has had to transfer during the lease, and transferTime how long it has had any.
	transferBytes uint64
	transferTime  time.Duration
}

// heldFor returns how long the lessee may have worked on the bundle. An agent cannot shorten that by reporting less.
func (g grant) heldFor(now time.Time) time.Duration {
	return max(now.Sub(g.since), g.progressAt(now).ownTime())
}

// endedLease is a lease that was released or has expired.
type endedLease struct {
	grant
	endedAt   time.Time
	voluntary bool    // the lessee released it, and may still have its units frozen
	speed     float64 // of the lessee
}

// resumedSince returns the start time for a lease that continues this one. The earlier time still counts; otherwise an agent
// could keep a bundle forever by releasing it and taking it again.
func (e endedLease) resumedSince(now time.Time) time.Time { return now.Add(-e.endedAt.Sub(e.since)) }

// session is an agent that has exchanged within the TTL, or whose leases were adopted within it.
type session struct {
	renewedAt   time.Time
	exchangedAt time.Time       // zero if its leases are known only from another steward
	claimed     map[uint64]bool // the open bundles that it held at that exchange, leased here or not
	leased      map[uint64]bool // the bundles that have a grant for it

	capability    capability
	yieldingSince time.Time // since when it has been leaving work to better agents; zero if it is not
}

func newLeaseTable(ttl time.Duration) leaseTable {
	return leaseTable{
		ttl: ttl, grants: map[uint64][]grant{}, backlog: map[uint64]time.Time{}, ended: map[uint64][]endedLease{},
		sessions: map[jobs.AgentID]*session{}, longest: map[jobs.AgentID]time.Duration{}, lostWinners: map[uint64]int{},
	}
}

// session returns an agent's session, and starts one if it has none.
func (t *leaseTable) session(agent jobs.AgentID, now time.Time) *session {
	if t.sessions[agent] == nil {
		t.sessions[agent] = &session{renewedAt: now, leased: map[uint64]bool{}}
	}
	return t.sessions[agent]
}

func (t *leaseTable) isLeased(bundle uint64) bool { return len(t.grants[bundle]) > 0 }

// enqueue adds a bundle to the backlog. It returns false if the bundle is leased or already there.
func (t *leaseTable) enqueue(bundle uint64, now time.Time) bool {
	if _, waiting := t.backlog[bundle]; waiting || t.isLeased(bundle) {
		return false
	}
	t.backlog[bundle] = now
	return true
}

// grantOf returns an agent's lease on a bundle, or nil.
func (t *leaseTable) grantOf(bundle uint64, agent jobs.AgentID) *grant {
	grants := t.grants[bundle]
	if i := slices.IndexFunc(grants, func(g grant) bool { return g.agent == agent }); i >= 0 {
		return &grants[i]
	}
	return nil
}

// add leases a bundle. The agent must have a session.
func (t *leaseTable) add(bundle uint64, g grant, now time.Time) {
	g.addedAt = now
	delete(t.backlog, bundle)
	t.grants[bundle] = append(t.grants[bundle], g)
	t.sessions[g.agent].leased[bundle] = true
}

// release ends an agent's lease. A bundle without lessees moves to the backlog, whether or not it is still open.
func (t *leaseTable) release(bundle uint64, agent jobs.AgentID, voluntary bool, now time.Time) {
	ended := slices.DeleteFunc(t.ended[bundle], func(e endedLease) bool { return e.agent == agent })
	g, s := *t.grantOf(bundle, agent), t.sessions[agent]
	ended = append(ended, endedLease{grant: g, endedAt: now, voluntary: voluntary, speed: s.capability.speed()})
	t.ended[bundle] = ended[max(0, len(ended)-maxEndedLeases):]
	t.longest[agent] = max(t.longest[agent], g.heldFor(s.renewedAt)) // An agent may have failed at any time since it fell silent.
	if g.hasWon {
		t.lostWinners[bundle]++
	}

	delete(s.leased, bundle)
	t.grants[bundle] = slices.DeleteFunc(t.grants[bundle], func(g grant) bool { return g.agent == agent })
	if !t.isLeased(bundle) {
		delete(t.grants, bundle)
		t.backlog[bundle] = now
	}
}

// endedLeaseOf returns an agent's last lease on a bundle.
func (t *leaseTable) endedLeaseOf(bundle uint64, agent jobs.AgentID) (lease endedLease, ok bool) {
	if i := slices.IndexFunc(t.ended[bundle], func(e endedLease) bool { return e.agent == agent }); i >= 0 {
		return t.ended[bundle][i], true
	}
	return endedLease{}, false
}

// lastEnded returns the lease on a bundle that ended last. It is zero if there is none.
func (t *leaseTable) lastEnded(bundle uint64) endedLease {
	if ended := t.ended[bundle]; len(ended) > 0 {
		return ended[len(ended)-1]
	}
	return endedLease{}
}

// mayBeKept reports whether a bundle's last lessee released it, and a former lessee may still have its units frozen.
func (t *leaseTable) mayBeKept(bundle uint64) bool {
	worthKeeping := func(e endedLease) bool { return e.voluntary && e.heldFor(e.endedAt) >= MinWorkToKeep }
	return t.lastEnded(bundle).voluntary && slices.ContainsFunc(t.ended[bundle], worthKeeping)
}

// keptWork estimates the progress of a bundle's furthest frozen run, in seconds at the typical speed.
func (t *leaseTable) keptWork(bundle uint64) (work float64) {
	for _, e := range t.ended[bundle] {
		if e.voluntary {
			work = max(work, e.heldFor(e.endedAt).Seconds()*e.speed)
		}
	}
	return work
}

// forgetClosed removes closed bundles from the backlog and forgets their former lessees.
func (t *leaseTable) forgetClosed(isOpen func(bundle uint64) bool) {
	maps.DeleteFunc(t.backlog, func(bundle uint64, _ time.Time) bool { return !isOpen(bundle) })
	maps.DeleteFunc(t.ended, func(bundle uint64, _ []endedLease) bool { return !isOpen(bundle) })
	maps.DeleteFunc(t.lostWinners, func(bundle uint64, _ int) bool { return !isOpen(bundle) })
}

// endSession releases all leases of an agent and forgets it.
func (t *leaseTable) endSession(agent jobs.AgentID, now time.Time) {
	if s := t.sessions[agent]; s != nil {
		for bundle := range s.leased {
			t.release(bundle, agent, false, now)
		}
		delete(t.sessions, agent)
	}
}

// expire ends the sessions that were not renewed within the TTL.
func (t *leaseTable) expire(now time.Time) {
	if now.Before(t.nextExpiry) {
		return
	}
	t.nextExpiry = now.Add(t.ttl)
	var expired []jobs.AgentID
	for agent, s := range t.sessions {
		if expiry := s.renewedAt.Add(t.ttl); !now.Before(expiry) {
			expired = append(expired, agent)
		} else if expiry.Before(t.nextExpiry) {
			t.nextExpiry = expiry
		}
	}
	slices.SortFunc(expired, jobs.AgentID.Compare) // The order decides which agent is a bundle's last lessee.
	for _, agent := range expired {
		t.endSession(agent, now)
	}
}

// lessees returns the agents that hold leases, in ascending order.
func (t *leaseTable) lessees() []jobs.AgentID {
	var agents []jobs.AgentID
	for agent, s := range t.sessions {
		if len(s.leased) > 0 {
			agents = append(agents, agent)
		}
	}
	slices.SortFunc(agents, jobs.AgentID.Compare)
	return agents
}

// runsOf returns the bundles that are leased to an agent, in ascending order.
func (t *leaseTable) runsOf(agent jobs.AgentID) []Run {
	var runs []Run
	for _, bundle := range slices.Sorted(maps.Keys(t.sessions[agent].leased)) {
		runs = appendRun(runs, Run{First: bundle, Count: 1})
	}
	return runs
}

// backlogByAge returns the bundles of the backlog, starting with the one that has waited longest.
func (t *leaseTable) backlogByAge() []uint64 {
	return slices.SortedFunc(maps.Keys(t.backlog), func(a, b uint64) int {
		return cmp.Or(t.backlog[a].Compare(t.backlog[b]), cmp.Compare(a, b))
	})
}
