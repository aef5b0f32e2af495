package schedule

import (
	"slices"

	"idlegrid/agent/internal/worker/lease"
)

func (p *planner) release(s *Shard, scope lease.Scope, reason lease.Reason) {
	p.plan.Releases = append(p.plan.Releases, Release{s.ID, lease.In(scope), reason})
}

func (p *planner) releaseRun(r *Run, reason lease.Reason) {
	p.plan.Releases = append(p.plan.Releases, Release{r.Shard, lease.Bundles(r.Bundle), reason})
}

// releaseUnusableLeases releases the leases that this agent cannot work on soon, so that other agents can.
func (p *planner) releaseUnusableLeases() {
	noSlotSoon := p.noSlotSoon()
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
		case b.Any(Held | HeldBySteward):
			p.release(s, lease.Queued, lease.OnHold)
		case noSlotSoon && !p.reserves(s) && p.youngestCopy(s) == nil:
			p.release(s, lease.Waiting, lease.NoSlotSoon)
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

// noSlotSoon reports whether queued units wait for slots, and every run is long.
func (p *planner) noSlotSoon() bool {
	if p.Machine.Offered.Slots == 0 {
		return false // The owner may leave again; yieldToOwner decides.
	}
	for i := range p.Runs {
		if r := &p.Runs[i]; p.Now.Sub(r.Started) < longWait || r.remaining(p.Now) < longWait {
			return false
		}
	}
	free := p.FreeSlots()
	for i := range p.Shards {
		if s := &p.Shards[i]; s.Cores > free && p.startable(s) {
			return true
		}
	}
	return free <= 0
}

// releaseStarved releases the leases of shards that other jobs have kept out of the slots for a while.
func (p *planner) releaseStarved(reserving *Shard) {
	if p.Machine.Offered.Slots == 0 || len(p.Runs) == 0 || p.anyFrozen() {
		return
	}
	for i := range p.Shards {
		s := &p.Shards[i]
		if s == reserving || !p.startable(s) || p.hasRun(s) {
			continue
		}
		p.plan.Starved = append(p.plan.Starved, s.ID)
		if !s.StarvedSince.IsZero() && p.Now.Sub(s.StarvedSince) > 2*longWait {
			p.release(s, lease.Waiting, lease.NoSlotSoon)
		}
	}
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
