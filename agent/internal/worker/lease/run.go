package lease

import (
	"context"
	"slices"
	"sync/atomic"
	"time"
)

// Run is a unit in a slot, or a batch of very short units that use the slot one after another. The slot's goroutine and the
// worker's goroutine share it, so its exported methods are safe for concurrent use unless they say otherwise.
type Run struct {
	Started time.Time
	// Cancel stops the current unit.
	Cancel context.CancelCauseFunc

	current   atomic.Pointer[Unit]
	pending   chan Unit // closed, so that the slot and Table.Reclaim can both take from it without blocking
	frozenAt  atomic.Pointer[time.Time]
	frozenFor atomic.Int64 // nanoseconds, of the freezes that have ended

	clock clock // belongs to the worker's goroutine
}

// Current returns the unit that started last.
func (r *Run) Current() Unit { return *r.current.Load() }

// Advance makes the batch's next unit the current one, and reports whether there was one.
func (r *Run) Advance() bool {
	next, ok := <-r.pending
	if ok {
		r.current.Store(&next)
	}
	return ok
}

// Pending returns the number of the batch's units that have not started.
func (r *Run) Pending() int { return len(r.pending) }

// SetFrozen records whether the current unit is frozen, and reports whether that has changed.
func (r *Run) SetFrozen(frozen bool, now time.Time) (changed bool) {
	if frozen {
		return r.frozenAt.CompareAndSwap(nil, &now)
	}
	since := r.frozenAt.Swap(nil)
	if since != nil {
		r.frozenFor.Add(int64(now.Sub(*since)))
	}
	return since != nil
}

// FrozenFor returns the total length of the run's freezes that have ended.
func (r *Run) FrozenFor() time.Duration { return time.Duration(r.frozenFor.Load()) }

// FrozenAt returns since when the current unit is frozen, or zero if it is not.
func (r *Run) FrozenAt() time.Time {
	if at := r.frozenAt.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// Frozen reports whether the current unit is frozen.
func (r *Run) Frozen() bool { return r.frozenAt.Load() != nil }

// Take removes the first count units from the queue. The caller must pass each of them to Finish or Requeue.
func (t *Table) Take(count int) []Unit {
	units := t.queue[:count:count]
	t.queue = t.queue[count:]
	return units
}

// TakeMatching is Take for the queued units whose numbers match.
func (t *Table) TakeMatching(matches func(unit uint64) bool) (units []Unit) {
	t.queue = slices.DeleteFunc(t.queue, func(u Unit) bool {
		if !matches(u.Number) {
			return false
		}
		units = append(units, u)
		return true
	})
	return units
}

// Start moves the first count units of the queue, at least one, into a new run.
func (t *Table) Start(count int, cancel context.CancelCauseFunc, now time.Time) *Run {
	units := t.Take(count)
	r := &Run{Started: now, Cancel: cancel, pending: make(chan Unit, count)}
	for _, u := range units {
		r.pending <- u
	}
	close(r.pending)
	r.Advance()
	t.runs = append(t.runs, r)
	return r
}

// End forgets a run whose goroutine has returned. The caller must pass each unit that the run started to Finish or Requeue.
func (t *Table) End(r *Run) {
	t.Reclaim(r)
	t.runs = slices.DeleteFunc(t.runs, func(other *Run) bool { return other == r })
}

// Reclaim moves the units of a batch that have not started back to the queue.
func (t *Table) Reclaim(r *Run) {
	var units []Unit
	for u := range r.pending {
		units = append(units, u)
	}
	t.Requeue(units...)
}

// Requeue puts units without a result at the front of the queue, unless their leases allow no more starts.
func (t *Table) Requeue(units ...Unit) {
	var startable []Unit
	for _, u := range units {
		if u.Bundle.state == active {
			startable = append(startable, u)
		} else {
			t.abandon(u)
		}
	}
	t.queue = slices.Insert(t.queue, 0, startable...)
}

// UnparkIfThawed lists the bundle of a parked run as held again, if the run is no longer frozen.
func (t *Table) UnparkIfThawed(r *Run) {
	if !r.Frozen() {
		t.unpark(r.Current().Bundle)
	}
}

func (t *Table) unpark(b *Bundle) {
	if b.state == parked {
		b.parkedAt = time.Time{}
		t.setState(b, draining)
	}
}
