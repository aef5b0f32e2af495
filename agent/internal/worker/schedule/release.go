package schedule

import (
	"slices"
	"time"

	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/peer/steward"
	"idlegrid/jobs/backoff"
)

func (p *planner) release(s *Shard, scope lease.Scope, reason lease.Reason) {
	p.plan.Releases = append(p.plan.Releases, Release{s.ID, lease.In(scope), reason})
}

func (p *planner) releaseRun(r *Run, reason lease.Reason) {
	p.plan.Releases = append(p.plan.Releases, Release{r.Shard, lease.Bundles(r.Bundle), reason})
}

// releaseUnusableLeases releases the leases that this agent cannot work on soon, so that other agents can.
func (p *planner) releaseUnusableLeases() {
	for i := range p.Shards {
		s := &p.Shards[i]
		if s.Held == 0 && !p.hasRun(s) {
			continue
		}
		switch b := p.AgentBlockers() | p.jobBlockers(s); {
		case b.Any(Leaving):
			p.release(s, lease.All, lease.Leaving)
		case b.Any(DiskFailed):
			p.release(s, lease.All, lease.StorageUnavailable)
		case b.Any(Refused):
			p.release(s, lease.All, lease.Refused)
		case !s.Link.ConfirmBy.IsZero() && !p.Now.Before(s.Link.ConfirmBy):
			p.release(s, lease.Leased, lease.Unconfirmed)
		case s.Queued == 0:
		case b.Any(StoreFull): // The results of bundles that need no more slots may still fit.
			p.release(s, lease.Queued, lease.StorageUnavailable)
		case b.Any(Upgrading):
			p.release(s, lease.Queued, lease.Upgrading)
		case b.Any(Held | HeldBySteward):
			p.release(s, lease.Queued, lease.OnHold)
		}
	}
}

func (p *planner) hasRun(s *Shard) bool {
	for i := range p.Runs {
		if p.Runs[i].Shard == s.ID {
			return true
		}
	}
	return false
}

// releaseStarved releases queued units that get no slot, whatever has taken the slots. It need not know whether another agent
// is idle: if none is, the units wait at the steward, and the first agent with a free slot gets them.
func (p *planner) releaseStarved(reserving *Shard) {
	if p.Machine.Offered.Slots == 0 {
		return // The owner may leave again; yieldToOwner decides.
	}
	for i := range p.Shards {
		s := &p.Shards[i]
		if s == reserving || p.Preemption != nil && p.Preemption.For == s.ID || !p.starved(i) {
			continue
		}
		p.plan.Starved = append(p.plan.Starved, s.ID)
		if !p.Now.Before(p.releaseAt(s)) {
			p.release(s, lease.Waiting, lease.NoSlotSoon)
		}
	}
}

// starved reports whether the i-th shard has queued units without a slot. A unit whose program is loading needs none yet, so it is
// starved only if none will be free soon.
func (p *planner) starved(i int) bool {
	s := &p.Shards[i]
	switch {
	case s.Queued == 0 || p.youngestCopy(s) != nil && p.fitSoon(s) > 0: // displaceCopy makes room.
		return false
	case p.startable(s):
		return true
	}
	return s.Cores > p.slotsSoon(s)-p.slotsOfLoadingShards(i, longWait)
}

// releaseAt returns when a starved shard's units are released, unless one of them starts before. The wait doubles
// with each release in a row: if the units keep coming back, no other agent is free, and they must not always just miss a slot.
//
// Short units get as much more time as they would take to run. Stewards lease them in advance, but only while enough are left
// for all other agents, and returning them whenever two jobs take turns would cost more than it saves.
func (p *planner) releaseAt(s *Shard) time.Time {
	since, wait := s.StarvedSince, backoff.Doubling{First: queueWait, Max: longWait}.After(s.StarvedReleases)
	if since.IsZero() {
		since = p.Now
	}
	if s.Time <= steward.LeaseWork/2 {
		rounds := 1 + s.Queued*s.Cores/max(1, p.Machine.Offered.Slots)
		wait += min(time.Duration(rounds)*s.Time, steward.LeaseWork)
	}
	return since.Add(wait)
}

// displaceCopy stops a copy if another job's first run waits for its slot or memory. It stops one at a time.
func (p *planner) displaceCopy() {
	if slices.ContainsFunc(p.Runs, func(r Run) bool { return r.Stopping }) {
		return
	}
	for i := range p.Shards {
		s := &p.Shards[i]
		if !p.startable(s) || p.fitsNow(s) || p.fitSoon(s) == 0 {
			continue
		}
		if r := p.youngestCopy(s); r != nil {
			p.releaseRun(r, lease.Displaced)
			return
		}
	}
}

// youngestCopy returns the copy that loses the least work by yielding to a shard, or nil.
func (p *planner) youngestCopy(s *Shard) *Run {
	for i := range slices.Backward(p.Runs) {
		if r := &p.Runs[i]; r.yieldsTo(s) {
			return r
		}
	}
	return nil
}
