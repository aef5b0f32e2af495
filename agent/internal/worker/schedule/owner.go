package schedule

import (
	"math"
	"slices"
	"time"

	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/peer/steward"
	"idlegrid/jobs/eviction"
	"idlegrid/jobs/manifest"
)

const (
	// NoLimit is the value of Plan.FrozenMemory if frozen processes may use any amount.
	NoLimit = math.MaxUint64
	// recentCheckpoint is the age up to which another agent should resume from a checkpoint instead.
	recentCheckpoint = manifest.DefaultCheckpoint + time.Minute
	// offerRampTime is how long a kept unit waits for a small allotment to grow. Cores come back one by one after other programs.
	offerRampTime = 10 * time.Minute
)

// yieldToOwner releases the work that no longer fits into the owner's allotment.
func (p *planner) yieldToOwner() {
	m := &p.Machine
	paused := m.Offered.Slots == 0
	p.plan.StopFetching = paused && (m.GiveBack || m.Metered)
	for i := range p.Shards {
		switch s := &p.Shards[i]; {
		case s.Queued == 0:
		case paused && m.GiveBack:
			p.release(s, lease.Waiting, lease.OwnerReturned)
		case !paused && s.Cores > m.Offered.Slots:
			p.release(s, lease.Waiting, lease.CoresNeeded)
		case m.Offered.Memory > 0 && s.Memory > m.Offered.Memory:
			p.release(s, lease.Waiting, lease.MemoryNeeded)
		}
	}
	for i := range p.Runs {
		if r := &p.Runs[i]; r.frozen() && !r.Stopping {
			p.releaseFrozen(r)
		}
	}
	p.plan.FrozenMemory = min(p.releaseBeyondMemory(), p.keptMemory())
}

// releaseFrozen releases a frozen unit's lease once the owner has stayed for a while, and ends a kept unit when its time is up.
func (p *planner) releaseFrozen(r *Run) {
	m := &p.Machine
	anyOfBundle := func(matches func(*Run) bool) bool {
		return slices.ContainsFunc(p.Runs, func(other Run) bool {
			return other.Shard == r.Shard && other.Bundle == r.Bundle && !other.Stopping && matches(&other)
		})
	}
	switch {
	case r.parked():
		// The wall clock counts here, because the monotonic clock stops while the machine is suspended.
		if p.Now.Round(0).Sub(r.ParkedAt) >= m.KeepFrozen || m.KeepFrozen == 0 {
			p.releaseRun(r, lease.KeptTooLong)
		} else if p.exceedsOffer(r) && p.Now.Sub(m.SlotsSince) >= offerRampTime {
			p.releaseRun(r, lease.CoresNeeded)
		}
	case !m.GiveBack || anyOfBundle(func(other *Run) bool { return !other.frozen() }):
	case anyOfBundle(p.worthKeeping):
		p.releaseRun(r, lease.OwnerReturnedKeep)
	default:
		p.releaseRun(r, lease.OwnerReturned)
	}
}

// worthKeeping reports whether a frozen unit should stay in memory after its lease is released.
func (p *planner) worthKeeping(r *Run) bool {
	switch {
	case p.Machine.KeepFrozen == 0 || p.exceedsOffer(r):
		return false
	case !r.CheckpointedAt.IsZero():
		return r.FrozenAt.Sub(r.CheckpointedAt) > recentCheckpoint
	}
	return r.FrozenAt.Sub(r.Started) >= steward.MinWorkToKeep
}

// exceedsOffer reports whether a frozen unit cannot thaw with the offered slots, and so keeps other units out of them.
func (p *planner) exceedsOffer(r *Run) bool {
	return p.Machine.Offered.Slots > 0 && r.Cores > p.Machine.Offered.Slots
}

// releaseBeyondMemory releases the running units that lose the least work, until the limits of the others fit into the offered
// memory. It returns the memory that is left for frozen units, which count with their actual use because they cannot grow.
func (p *planner) releaseBeyondMemory() (left uint64) {
	offered := p.Machine.Offered
	if offered.Memory == 0 {
		return NoLimit
	}
	var running []eviction.Candidate[*Run]
	var used uint64
	slots := offered.Slots // Runs beyond these are about to be frozen.
	for i := 0; i < len(p.Runs) && slots > 0; i++ {
		r := &p.Runs[i]
		if r.frozen() || r.Paused {
			continue
		}
		if slots--; !r.Stopping {
			running = append(running, eviction.Candidate[*Run]{Process: r, Memory: r.Memory, Unsaved: r.Unsaved})
			used += r.Memory
		}
	}
	slices.Reverse(running) // Among equals, the youngest goes.
	for _, r := range eviction.Choose(running, offered.Memory) {
		p.releaseRun(r, lease.MemoryNeeded)
		used -= r.Memory
	}
	return offered.Memory - used
}

// keptMemory returns the limit for frozen processes that follows from giving work back.
func (p *planner) keptMemory() uint64 {
	m := &p.Machine
	switch anyParked := slices.ContainsFunc(p.Runs, func(r Run) bool { return r.parked() }); {
	case anyParked && m.KeptMemory > 0:
		return m.KeptMemory
	case !anyParked && m.GiveBack && m.Offered.Slots == 0:
		return 0 // Idle executors end too: they are not needed before the owner leaves.
	}
	return NoLimit
}
