package worker

import (
	"cmp"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"idlegrid/agent/internal/worker/schedule"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// capacityLifetime is how long the largest allotment counts as the machine's capacity. It is long, so that the capacity does not
// show when the owner comes and goes.
const capacityLifetime = 24 * time.Hour

var errFetchStopped = errors.New("the machine is needed for something else")

// Allotment is the part of the machine that the worker may use, until the next allotment.
type Allotment struct {
	// Slots is how many units may run. Units beyond that are frozen, and keep their leases.
	Slots int
	// GiveBack releases the leases of frozen units. Without slots it also releases those of queued units, and cancels
	// downloads. Until then downloads continue, or a large program would start over each time the owner returns.
	GiveBack bool
	// Metered cancels downloads as soon as there are no slots, because the network costs money.
	Metered bool
	// Memory is how many bytes all units may use; 0: no limit. Running units count with their job's limit, and frozen units
	// with their actual use. Units that do not fit are not started, or are released.
	Memory uint64
	// Takes returns why a job is refused, or nil. It is optional, and must not block.
	Takes func(*manifest.Manifest) error
	// Prefers reports whether a submitter's jobs go before those of others, given the key and the name in its certificate. It is
	// optional, and must not block.
	Prefers func(submitter jobs.KeyID, name string) bool

	// KeepFrozen is how long a frozen unit stays in memory after GiveBack has released its lease. It resumes if slots are
	// offered again in that time, unless another agent has finished it. An allotment with 0 ends all kept units.
	KeepFrozen time.Duration
	// KeptMemory is how many bytes the kept units may use together; 0: no limit but Memory.
	KeptMemory uint64
}

// allotments passes allotments from other goroutines to the worker's.
type allotments struct {
	order   sync.Mutex // makes the Runner apply allotments in the order in which they were stored
	current atomic.Pointer[Allotment]

	// The worker's goroutine owns the remaining fields.
	observed   *Allotment // the allotment of this step
	slotsSince time.Time
	capacity   schedule.Resources
	capacityAt time.Time
	enforced   frozenLimit
}

// frozenLimit identifies the situation for which the memory of frozen units was last limited.
type frozenLimit struct {
	allotment *Allotment
	parked    int
}

// SetAllotment limits the worker to an allotment. It returns when the units beyond the allotment are frozen; the worker's next step does
// the rest. The error is that of Runner.Allow. It may be called at any time. Before the first call, all slots may be used.
func (w *Worker) SetAllotment(o Allotment) error {
	w.allotments.order.Lock()
	defer w.allotments.order.Unlock()
	w.allotments.current.Store(&o)
	defer w.loop.Nudge()
	return w.o.Runner.Allow(o.Slots)
}

// offeredSlots returns how many units may run now.
func (w *Worker) offeredSlots() int { return max(0, min(w.o.Slots, w.allotments.current.Load().Slots)) }

// observeAllotment updates the state that follows from a new allotment.
func (w *Worker) observeAllotment(now time.Time) {
	o := &w.allotments
	allotment, previous := o.current.Load(), o.observed
	if allotment == previous {
		return
	}
	o.observed = allotment
	if previous == nil || allotment.Slots != previous.Slots {
		o.slotsSince = now
	}
	if allotment.Slots > 0 && (allotment.Slots >= o.capacity.Slots || now.Sub(o.capacityAt) > capacityLifetime) {
		o.capacity, o.capacityAt = schedule.Resources{Slots: min(allotment.Slots, w.o.Slots), Memory: allotment.Memory}, now
	}
	for _, j := range w.jobs.byID {
		j.refusal = w.refusal(j)
		w.updatePreference(j)
		if previous != nil && allotment.Slots > previous.Slots {
			for _, s := range j.shards {
				s.link.SlotsAdded(now)
			}
		}
	}
}

// updatePreference applies the allotment's preferred submitters to a job's turn.
func (w *Worker) updatePreference(j *job) {
	prefers := w.allotments.current.Load().Prefers
	if preferred := prefers != nil && prefers(j.Manifest.Submitter, j.turn.Person); preferred != j.turn.Preferred {
		j.turn.Preferred, w.jobs.unsorted = preferred, true
	}
}

// capacity returns the largest recent allotment, or the whole machine if no slots were offered yet.
func (w *Worker) capacity() schedule.Resources {
	return cmp.Or(w.allotments.capacity, schedule.Resources{Slots: w.o.Slots})
}

// refusal returns why a job does not run here, or nil.
func (w *Worker) refusal(j *job) error {
	m := j.Manifest
	if !m.Group.Admits(w.o.Author.ID) {
		return errors.New("it is for the machines of group " + m.Group.Name)
	}
	if m.Avoids(w.o.Author.ID) {
		return errors.New("it checks results, and is meant for other machines")
	}
	for _, check := range []func(*manifest.Manifest) error{w.allotments.current.Load().Takes, w.o.CanRun} {
		if check == nil {
			continue
		}
		if err := check(m); err != nil {
			return err
		}
	}
	if j.program.refusedForPackages {
		return w.checkPackages()
	}
	return nil
}

// limitFrozenMemory makes the Runner end frozen processes beyond a limit. Frozen processes do not grow, so that is needed only
// after the allotment or the set of kept units has changed.
func (w *Worker) limitFrozenMemory(maxBytes uint64, now time.Time) {
	situation, stopping := frozenLimit{allotment: w.allotments.observed}, false
	for _, sl := range w.slots {
		if sl.parked() {
			situation.parked++
		}
		stopping = stopping || sl.Current().Bundle.Ended()
	}
	if situation == w.allotments.enforced || stopping && situation.parked > 0 {
		return // Processes that are about to end must not cost a kept unit its place.
	}
	w.allotments.enforced = situation
	if maxBytes != schedule.NoLimit {
		w.evictFrozen(maxBytes, now)
	}
}

// stopFetching cancels the downloads for units. They start over when a unit may run.
func (w *Worker) stopFetching() {
	for _, j := range w.jobs.byID {
		if l := j.program.loading; l != nil {
			l.stopFetching(errFetchStopped)
		}
	}
	for _, sl := range w.slots {
		if sl.staging.Load() || sl.saver.Status().Fetching {
			sl.Cancel(errFetchStopped)
		}
	}
}
