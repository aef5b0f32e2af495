package lease

import (
	"cmp"
	"slices"
	"time"

	"idlegrid/agent/internal/worker/when"
	"idlegrid/agent/peer/steward"
	gridv1 "idlegrid/proto/grid/v1"
)

// A run has stalled if it has used less than minActiveCPU during stallAfter, in which it was not frozen. That is one percent, because
// the processes that supervise a blocked program use a little CPU time too.
const (
	stallAfter   = 10 * time.Minute
	minActiveCPU = stallAfter / 100
)

// Sample is the state of a run's process.
type Sample struct {
	ExecutingSince time.Time     // zero while its files or its checkpoint are fetched
	Checkpoint     time.Duration // the run time in the checkpoint from which it resumed
	CPU            time.Duration // the total so far; 0 if unknown
}

// clock measures a run's progress for heartbeats.
//
// Live CPU time would tell the steward's PC when the owner is at the desk. So the reported time also advances while a leased unit is
// frozen. It is corrected after the unit was parked or the PC has slept, which the steward notices anyway.
type clock struct {
	sample    Sample
	frozen    bool
	sampledAt time.Time

	unfrozen time.Duration // the true run time
	kept     time.Duration // its value at the last interruption
	running  time.Duration // since then, frozen or not

	activeAt  time.Duration // the value of unfrozen when the process had last used minActiveCPU
	activeCPU time.Duration // its CPU time then
}

func (c *clock) total() time.Duration { return c.sample.Checkpoint + c.kept + c.running }

// Observe advances the run's clock. Only the worker's goroutine may call it, and must do so soon after the run freezes or thaws.
func (r *Run) Observe(s Sample, now time.Time) {
	c := &r.clock
	if !s.ExecutingSince.IsZero() {
		elapsed := max(0, now.Sub(when.Later(c.sampledAt, s.ExecutingSince)))
		c.running += elapsed
		if !c.frozen {
			c.unfrozen += elapsed
		}
	}
	c.sample, c.frozen, c.sampledAt = s, r.Frozen(), now
	if s.CPU == 0 || (s.CPU-c.activeCPU).Abs() >= minActiveCPU { // The total falls if a process ends without being waited for.
		c.activeAt, c.activeCPU = c.unfrozen, s.CPU
	}
	if r.Current().Bundle.state == parked {
		r.Interrupted(now)
	}
}

// Interrupted records that the unit could not run since the last sample, and has lost its lease. It is for the worker's goroutine.
func (r *Run) Interrupted(now time.Time) {
	r.clock.kept, r.clock.running, r.clock.sampledAt = r.clock.unfrozen, 0, now
	r.Current().Bundle.finishedTime = 0 // The next lessee does not repeat those units.
}

// Succeeded adds an ended run's time to its bundle's progress. It is for the worker's goroutine.
func (r *Run) Succeeded() { r.Current().Bundle.finishedTime += r.clock.total() }

// Progress describes the leased bundles that have run long enough to be worth keeping, in ascending order. If several units of a
// bundle are running, the furthest one counts.
func (t *Table) Progress(now time.Time) (list []*gridv1.RunProgress) {
	furthest := map[*Bundle]clock{}
	for _, r := range t.runs {
		b := r.Current().Bundle
		if best := furthest[b]; now.Sub(r.Started) >= steward.MinWorkToKeep && r.clock.total() >= best.total() {
			furthest[b] = r.clock
		}
	}
	for _, b := range t.bundles {
		if c, running := furthest[b]; b.state.isHeld() && (running || b.finishedTime >= steward.MinWorkToKeep) {
			list = append(list, &gridv1.RunProgress{
				Bundle: b.Number, CheckpointMs: uint64(c.sample.Checkpoint.Milliseconds()), KeptMs: uint64(c.kept.Milliseconds()),
				RunningMs: uint64((b.finishedTime + c.running).Milliseconds()), Copy: b.grantedAsCopy, Stalled: c.unfrozen-c.activeAt >= stallAfter,
			})
		}
	}
	slices.SortFunc(list, func(a, b *gridv1.RunProgress) int { return cmp.Compare(a.GetBundle(), b.GetBundle()) })
	return list
}
