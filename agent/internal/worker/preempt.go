package worker

import (
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/internal/worker/schedule"
	"idlegrid/jobs"
	"idlegrid/jobs/backoff"
	"idlegrid/jobs/when"
)

const (
	// idleAgentsFirst is how long a job's units are left to agents with free slots, before a full agent asks for one.
	idleAgentsFirst = 2 * time.Second
	// maxPreemptBackoff spaces such requests for a small job that has no units to give.
	maxPreemptBackoff = 10 * time.Minute
	// measurementLife is how long the measured memory of a running unit is used.
	measurementLife = 2 * time.Second
)

// pauser is a Runner that can pause single units, as executor.Pool does. Without one, express units wait for a free slot.
type pauser interface {
	SetPaused(u *executor.Unit, paused bool) bool
	PausedMemory(u *executor.Unit) (uint64, bool)
}

var _ pauser = (*executor.Pool)(nil)

// preemption is a slot that is paused for an express unit; see schedule/preempt.go.
type preemption struct {
	schedule.Preemption
	paused *slot
	// express is the charge to the allowance. It passes to the express unit's slot when that starts, and is nil afterwards.
	express *schedule.ExpressRun
}

// preemptPolling schedules a shard's preempting requests. They have their own back-off, because a steward refuses them units that it
// would grant for a free slot.
type preemptPolling struct {
	nextAt   time.Time
	refusals int
	granted  bool // the shard's latest leases answered such a request
	overran  bool // a unit was stopped at the end of its pause, so the job pauses no more runs here
}

// answered records the reply to a request for work.
func (p *preemptPolling) answered(preempting, gotWork bool, now time.Time) {
	switch {
	case gotWork:
		p.granted, p.refusals = preempting, 0
	case preempting:
		p.nextAt = now.Add(backoff.Doubling{First: idleAgentsFirst, Max: maxPreemptBackoff}.After(p.refusals))
		p.refusals++
	}
}

// wake allows a request soon, because the shard may have new open units.
func (p *preemptPolling) wake(now time.Time) {
	if soon := now.Add(idleAgentsFirst); p.nextAt.After(soon) || p.nextAt.Before(now) {
		p.nextAt = soon
	}
}

// allowance returns the slot time for which the shard's next unit may pause a run.
func (s *shard) allowance() time.Duration {
	if s.preempt.overran {
		return 0
	}
	return s.job.turn.Allowance()
}

// mayPreemptBy reports whether the shard may pause a run, or ask for a unit that does, by the given time.
func (s *shard) mayPreemptBy(t time.Time) bool {
	return s.allowance() > 0 && s.job.refusal == nil && !s.job.Control().Held &&
		(s.leases.Queued() > 0 || !when.Later(s.preempt.nextAt, s.link.PollAt()).After(t))
}

// measureSlots updates the memory that each run would keep if it were paused. It skips young runs, of which there may be very many.
func (w *Worker) measureSlots(now time.Time) {
	runner, ok := w.o.Runner.(pauser)
	for _, sl := range w.slots {
		if ok && !sl.Frozen() && now.Sub(when.Later(sl.Started, sl.measuredAt)) >= measurementLife {
			sl.measure(runner, now)
		}
	}
}

func (sl *slot) measure(runner pauser, now time.Time) {
	sl.pausedMemory, sl.measuredAt = 0, now
	if bytes, ok := runner.PausedMemory(sl.unit.Load()); ok {
		sl.pausedMemory = max(1, bytes)
	}
}

// applyPreemption starts or ends a pause as planned, and reports whether the worker must decide again.
func (w *Worker) applyPreemption(plan *schedule.Plan, now time.Time) bool {
	if plan.Resume {
		w.resumePaused(now)
	} else if plan.Pause != nil {
		w.pause(plan.Pause, now)
	}
	return plan.Resume || plan.Pause != nil
}

func (w *Worker) pause(p *schedule.Pause, now time.Time) {
	runner, sl, j := w.o.Runner.(pauser), w.slots[p.Run], w.jobs.byID[p.For.Job] // Only a pauser measures slots.
	if !runner.SetPaused(sl.unit.Load(), true) {
		sl.pausedMemory = 0 // It has just ended.
		return
	}
	sl.measure(runner, now)
	w.log.Info("pausing a unit for a quick job", "unit", jobs.UnitID{Job: sl.job.ID, Unit: sl.Current().Number}, "for", j.ID)
	w.preemption = &preemption{Preemption: p.Preemption, paused: sl, express: w.jobs.share.Borrow(j.turn.Person, p.Cores, now)}
	w.jobs.unsorted = true
}

func (w *Worker) resumePaused(now time.Time) {
	p := w.preemption
	w.preemption = nil
	w.o.Runner.(pauser).SetPaused(p.paused.unit.Load(), false)
	w.jobs.runEnded(p.express, now)
	if s := w.jobs.shard(p.For); s != nil && !now.Before(p.Until) {
		s.preempt.overran = true
	}
}

// preempts reports whether a run is paused for the shard.
func (w *Worker) preempts(s *shard) bool { return w.preemption != nil && w.preemption.For == s.id }

// abortPreemption stops the express unit, so that the paused one can save a checkpoint.
func (w *Worker) abortPreemption(now time.Time) {
	if w.preemption == nil {
		return
	}
	if s := w.jobs.shard(w.preemption.For); s != nil {
		w.release(s, lease.In(lease.All), lease.PauseEnded, now)
		s.preempt.nextAt = now.Add(time.Minute)
	}
	w.resumePaused(now)
}
