package schedule

import (
	"math"
	"slices"
	"time"
)

// FreeSlots returns the number of offered slots that no running or frozen unit takes. It is negative if the allotment has shrunk.
func (v *View) FreeSlots() int {
	free := v.Machine.Offered.Slots
	for i := range v.Runs {
		free -= v.Runs[i].Cores
	}
	return free
}

// FreeMemory returns the bytes that are left for a shard's units beside all runs.
func (v *View) FreeMemory(s *Shard) uint64 {
	return v.memoryWithout(s, func(*Run) bool { return false })
}

// memoryWithout returns the bytes that would be left for a shard's units if the matching runs ended.
func (v *View) memoryWithout(s *Shard, ends func(*Run) bool) uint64 {
	left := v.memoryLimit(s, v.Machine.Offered)
	if left == 0 {
		return math.MaxUint64
	}
	for i := range v.Runs {
		if r := &v.Runs[i]; !ends(r) {
			left -= min(left, r.Memory)
		}
	}
	return left
}

// memoryLimit returns the limit that applies to a shard's units; 0: none. A native unit can ask for more than any machine has,
// so the machine's memory applies where the owner sets no limit.
func (v *View) memoryLimit(s *Shard, offered Resources) uint64 {
	if offered.Memory == 0 && s.Native {
		return v.Machine.TotalMemory
	}
	return offered.Memory
}

func (v *View) anyFrozen() bool {
	return slices.ContainsFunc(v.Runs, func(r Run) bool { return r.frozen() })
}

// fitSoon returns how many units of a shard fit into memory once the runs worth waiting for have ended. It is zero if a unit
// with several cores would not get them by then.
func (v *View) fitSoon(s *Shard) int {
	if s.Cores > 1 && s.Cores > v.slotsSoon(s) {
		return 0
	}
	memory := v.memoryWithout(s, func(r *Run) bool { return v.worthWaitingFor(r, s, lowWater) })
	return int(min(memory/s.Memory, math.MaxInt32))
}

// FitsSoon reports whether a shard's unit with another memory limit would fit once the runs worth waiting for have ended.
func (v *View) FitsSoon(s *Shard, memory uint64) bool { return v.fitSoon(s.withMemory(memory)) > 0 }

// slotsSoon returns the number of slots that are free once the runs worth waiting for have ended.
func (v *View) slotsSoon(s *Shard) int {
	free := v.Machine.Offered.Slots
	for i := range v.Runs {
		if r := &v.Runs[i]; !v.worthWaitingFor(r, s, longWait) {
			free -= r.Cores
		}
	}
	return free
}

// worthWaitingFor reports whether a shard's unit should wait on this agent for a run to end. It always waits for a run that
// ends soon. For another job's run it waits as long again as it has waited already, so that the agents that become free first
// get the units.
func (v *View) worthWaitingFor(r *Run, s *Shard, soon time.Duration) bool {
	switch {
	case r.frozen():
		return false
	case r.yieldsTo(s) || r.remaining(v.Now, soon) < soon:
		return true
	case r.Shard.Job == s.ID.Job || r.Time == 0:
		return false
	}
	left := r.Time - v.Now.Sub(r.Started)
	if left < 0 {
		left *= -2 // The estimate for an overdue run grows faster than the wait, so that the wait ends.
	}
	return left < v.Now.Sub(s.WaitingSince)
}

// queueFillsMemory reports whether memory allows fewer units of a shard than there are slots, and the shard has enough queued
// for those. Other jobs may then have the remaining slots.
func (v *View) queueFillsMemory(s *Shard, fit int) bool {
	return fit < v.Machine.Offered.Slots && s.Queued >= fit && (s.Time == 0 || s.Queued >= fit*int(lowWater/s.Time))
}

// reserves reports whether the free slots stay empty for a shard's next unit, which needs more cores or memory than are free.
//
// Such a unit would never start if smaller units took each slot as it frees up. So an agent leases it before it fits, and
// starts no job with a later turn until it does. The lease is the reservation: no more agents leave slots empty than there are
// units.
func (v *View) reserves(s *Shard) bool {
	if s.Overtakes || v.FreeSlots() <= 0 || !v.startable(s) || v.fitsNow(s) || v.fitSoon(s) == 0 {
		return false
	}
	// If the job's own units take the memory, other jobs may have the remaining slots.
	return s.Memory <= v.FreeMemory(s) || !slices.ContainsFunc(v.Runs, func(r Run) bool { return r.Shard.Job == s.ID.Job })
}
