package lease

import (
	"cmp"
	"slices"
	"time"

	"idlegrid/agent/peer/steward"
	"idlegrid/jobs/when"
	gridv1 "idlegrid/proto/grid/v1"
)

// A run has stalled if it has used less than minActiveCPU during stallAfter, in which it was not frozen. That is one percent, because
// the processes that supervise a blocked program use a little CPU time too.
const (
	stallAfter   = 10 * time.Minute
	minActiveCPU = stallAfter / 100
)

// minLost is the least time that a run must have lost to this machine before it counts as hindered.
const minLost = 15 * time.Second

// Sample is the state of a run's process.
type Sample struct {
	ExecutingSince time.Time     // zero before the executor has started the unit, and after its end
	Checkpoint     time.Duration // the CPU time, for each core, in the checkpoint from which it resumed
	CPU            time.Duration // the total so far; 0 if unknown
	Lost           time.Duration // the sum of executor.Usage.Lost
}

// clock measures a run's progress for heartbeats.
//
// Live CPU time would tell the steward's PC when the owner is at the desk. So the reported time also advances while a leased unit is
// frozen. It is corrected after the unit was parked or the PC has slept, which the steward notices anyway, and while the
// steward must choose between this run and another.
type clock struct {
	sample    Sample
	frozen    bool
	sampledAt time.Time

	unfrozen      time.Duration // the run time without frozen time
	kept, running time.Duration // as in gridv1.RunProgress; running includes lost time

	first  cpuReading // the baseline, because the process may have run other units before
	active cpuReading // when it had last used minActiveCPU
}

// cpuReading is a process's CPU time at some value of clock.unfrozen.
type cpuReading struct{ at, cpu time.Duration }

func (c *clock) total() time.Duration { return c.sample.Checkpoint + c.kept + c.running }

// ran returns the run time without any time that was lost to this machine.
func (c *clock) ran() time.Duration { return max(0, c.unfrozen-c.sample.Lost) }

// isHindered reports whether the run has lost more time to this machine than it has run. The run's own duration plays no part, and neither
// does the speed of other machines.
func (c *clock) isHindered() bool {
	lost := c.kept + c.running - c.ran() // It excludes the time before an interruption, since which other agents have had their chance.
	return lost >= minLost && lost > c.ran()
}

// reported returns the clock as the steward may see it.
func (c *clock) reported(contested bool) clock {
	shown := *c
	if contested {
		shown.running = max(0, c.ran()-c.kept)
	} else if c.isHindered() {
		shown.running /= 2 // This reveals no more than the bit does, and lets a copy overtake the run.
	}
	if !c.sample.ExecutingSince.IsZero() {
		shown.running = max(shown.running, time.Millisecond) // That is how the steward recognises an executing unit.
	}
	return shown
}

// cpuUsPerSecond returns 0 until the CPU time has been measured for a while.
func (c *clock) cpuUsPerSecond(cores int) uint32 {
	elapsed := c.unfrozen - c.first.at
	if c.first.cpu == 0 || elapsed < time.Minute {
		return 0
	}
	return uint32(max(0, float64((c.sample.CPU-c.first.cpu).Microseconds())/elapsed.Seconds()/float64(cores)))
}

// Observe advances the run's clock. Only the worker's goroutine may call it. It must do so soon after the run freezes or thaws.
// It reports whether the steward needs a heartbeat now; see Bundle.MayRunElsewhere.
func (r *Run) Observe(s Sample, now time.Time) (announce bool) {
	c, b := &r.clock, r.Current().Bundle
	if !s.ExecutingSince.IsZero() {
		elapsed := max(0, now.Sub(when.Later(c.sampledAt, s.ExecutingSince)))
		c.running += elapsed
		if !c.frozen {
			c.unfrozen += elapsed
		}
		announce, b.executingAt = now.Sub(b.executingAt) >= steward.MaxIdle/2 && b.MayRunElsewhere(now), now
	}
	c.sample, c.frozen, c.sampledAt = s, r.Frozen(), now
	if c.first.cpu == 0 {
		c.first = cpuReading{c.unfrozen, s.CPU}
	}
	if s.CPU == 0 || (s.CPU-c.active.cpu).Abs() >= minActiveCPU { // The total falls if a process ends without being waited for.
		c.active = cpuReading{c.unfrozen, s.CPU}
	}
	if b.state == parked {
		r.Interrupted(now)
	}
	return announce
}

// Interrupted records that the unit could not run since the last sample, and has lost its lease. It is for the worker's goroutine.
func (r *Run) Interrupted(now time.Time) {
	r.clock.kept, r.clock.running, r.clock.sampledAt = r.clock.ran(), 0, now
	r.Current().Bundle.finishedTime = 0 // The next lessee does not repeat those units.
}

// Succeeded adds an ended run's time to its bundle's progress. It is for the worker's goroutine.
func (r *Run) Succeeded() {
	r.Current().Bundle.finishedTime += r.clock.sample.Checkpoint + r.clock.ran()
}

// SetContested records the bundles whose exact progress the steward needs. It reports whether any of them is new.
func (t *Table) SetContested(numbers []uint64) (added bool) {
	numbers = slices.Sorted(slices.Values(numbers[:min(len(numbers), MaxHeld)]))
	for number, b := range t.bundles {
		_, listed := slices.BinarySearch(numbers, number)
		added = added || listed && !b.contested
		b.contested = listed
	}
	return added
}

// Progress describes the leased bundles that have run long enough to be worth keeping or may run elsewhere, in ascending order.
func (t *Table) Progress(now time.Time) (list []*gridv1.RunProgress) {
	clocks := map[*Bundle][]clock{}
	for _, r := range t.runs {
		if b := r.Current().Bundle; now.Sub(r.Started) >= steward.MinWorkToKeep || b.MayRunElsewhere(now) {
			clocks[b] = append(clocks[b], r.clock)
		}
	}
	for _, b := range t.bundles {
		if b.state.isHeld() && (len(clocks[b]) > 0 || b.finishedTime >= steward.MinWorkToKeep) {
			list = append(list, t.progressOf(b, clocks[b]))
		}
	}
	slices.SortFunc(list, func(a, b *gridv1.RunProgress) int { return cmp.Compare(a.GetBundle(), b.GetBundle()) })
	return list
}

func (t *Table) progressOf(b *Bundle, clocks []clock) *gridv1.RunProgress {
	p := &gridv1.RunProgress{Bundle: b.Number, Copy: b.grantedAsCopy}
	p.Hindered = len(clocks) > 0 // A copy repeats all open units, so it must not start while one of them is healthy.
	furthest, sum := clock{}, b.finishedTime
	for _, c := range clocks {
		p.Hindered = p.GetHindered() && c.isHindered()
		p.Stalled = p.GetStalled() || c.unfrozen-c.active.at >= stallAfter
		c = c.reported(b.contested)
		if sum += c.total(); c.total() > furthest.total() && !c.sample.ExecutingSince.IsZero() {
			furthest = c
		}
	}
	millis := func(d time.Duration) uint64 { return uint64(d.Milliseconds()) }
	p.CheckpointMs, p.KeptMs, p.RunningMs = millis(furthest.sample.Checkpoint), millis(furthest.kept), millis(furthest.running)
	p.OtherUnitsMs = millis(sum - furthest.total())
	if b.contested {
		p.Exact, p.CpuUsPerSecond = !furthest.frozen, furthest.cpuUsPerSecond(t.manifest.UnitCores())
	}
	return p
}
