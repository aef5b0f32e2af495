package worker

import "time"

// A unit that needs several cores or much memory would never start while smaller units take each slot that frees up. So an
// agent leases such a unit before it fits, and starts no job with a later turn until it does. The lease is the reservation:
// no more agents leave slots empty than there are units.

// waitsFor reports whether a shard's unit should wait here for a run to end. It always waits for a run that ends soon. For
// another job's run it waits as long again as it has waited already, so the agents that are free first get the units.
func (s *shard) waitsFor(r *run, soon time.Duration, now time.Time) bool {
	switch {
	case r.frozen.Load():
		return false
	case r.remains(now) < soon:
		return true
	case r.shard.id.Job == s.id.Job || r.program.unit == 0:
		return false
	}
	left := r.program.unit - now.Sub(r.since)
	if left < 0 {
		left *= -2 // The estimate for an overdue run grows faster than the wait, so that the reservation ends.
	}
	return left < now.Sub(s.waitingSince)
}

// slotsSoon is the number of slots that are free once the runs that a shard would wait for have ended.
func (w *Worker) slotsSoon(s *shard, now time.Time) int {
	free := w.slots()
	for r := range w.running {
		if !s.waitsFor(r, queueLong, now) {
			free -= r.shard.cores()
		}
	}
	return free
}

// reserves reports whether the free slots stay empty for a shard's next unit, which needs more cores or memory than are free.
func (w *Worker) reserves(s *shard, now time.Time) bool {
	free := w.slots() - w.usedSlots()
	if free <= 0 || len(s.queue) == 0 || !w.mayStart(s, now) || w.fitSoon(s, now) == 0 {
		return false
	}
	if w.fits(s) {
		return s.cores() > free
	}
	for r := range w.running {
		if r.shard.id.Job == s.id.Job {
			return false // Its own units take the memory, and other jobs may have the remaining slots.
		}
	}
	return true
}
