package worker

import (
	"fmt"
	"sync"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/internal/worker/schedule"
	"idlegrid/jobs"
	"idlegrid/jobs/when"
)

const (
	// stallTimeout is how long a unit may use no CPU time before it is moved to another agent.
	stallTimeout = 2 * time.Minute
	// minActiveCPU is the least CPU time that counts as activity. Even a blocked process uses a little.
	minActiveCPU = 100 * time.Millisecond
)

// superviseSlots updates the lease tables with what has happened inside the slots.
func (w *Worker) superviseSlots(now time.Time) {
	for _, sl := range w.slots {
		leases := sl.shard.leases
		if announce := sl.Observe(sl.sample(), now); announce {
			sl.shard.link.MarkChanged()
		}
		leases.UnparkIfThawed(sl.Run)
		if now.Sub(sl.Started) >= schedule.BatchTimeout {
			leases.Reclaim(sl.Run) // Other slots can run the units that wait behind a long one.
		}
		if u := sl.Current(); sl.stalled(now) && !u.Bundle.Ended() {
			w.release(sl.shard, lease.Bundles(u.Bundle.Number), lease.Stalled, now)
			w.backOff(sl.shard.job, fault{action: "cannot run a unit", err: fmt.Errorf("unit %d used no CPU time for %s", u.Number, stallTimeout)}, now)
		}
	}
}

// sample describes the slot's process.
func (sl *slot) sample() lease.Sample {
	var s lease.Sample
	s.CPU, s.Lost = sl.activity.totals()
	if started := sl.execution.Load(); started != nil {
		s.ExecutingSince, s.Checkpoint = started.at, started.checkpoint
	}
	return s
}

// hideParkedOutput makes a kept unit look to its submitter like any other released unit.
func (w *Worker) hideParkedOutput() {
	for _, sl := range w.slots {
		if hide := sl.Current().Bundle.Kept(); hide != sl.hidden && w.o.Output != nil {
			sl.hidden = hide
			w.o.Output.SetHidden(jobs.UnitID{Job: sl.shard.id.Job, Unit: sl.Current().Number}, hide)
		}
	}
}

// stalled reports whether a unit has used no CPU time and stored no checkpoint for a while. A native unit never counts as
// stalled: it may sleep or deadlock by itself, and would do so on every agent, so its timeout ends it instead.
func (sl *slot) stalled(now time.Time) bool {
	activeAt := sl.activity.last()
	if activeAt.IsZero() || sl.Frozen() || sl.shard.job.Manifest.IsNative() {
		return false
	}
	return now.Sub(when.Later(activeAt, sl.saver.Status().StoredAt)) >= stallTimeout
}

// activity tracks when a unit last used CPU time, and how much time it has lost to this machine. It is safe for concurrent use.
type activity struct {
	mu        sync.Mutex
	cpu, lost time.Duration
	at        time.Time // zero: the Runner has not reported since the last reset
}

func (a *activity) observe(u executor.Usage) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lost += u.Lost
	if a.at.IsZero() || (u.CPU-a.cpu).Abs() >= minActiveCPU {
		a.cpu, a.at = u.CPU, time.Now()
	}
}

// reset forgets the past, after a time in which the unit could not run.
func (a *activity) reset() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.at = time.Time{}
}

func (a *activity) last() time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.at
}

func (a *activity) totals() (cpu, lost time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.cpu, a.lost
}
