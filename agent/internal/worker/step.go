package worker

import (
	"context"
	"math"
	"slices"
	"time"

	"idlegrid/agent/peer/steward"
	"idlegrid/jobs"
)

const (
	// maxBacklog bounds the bytes that wait to be packed or kept; above it no unit starts.
	maxBacklog = 256 << 20
	// lowWater is how much work is left when the worker asks for more, so that slots never wait for an
	// answer. At the end of a job it is how much longer than others an agent may work, so it is short.
	lowWater = 250 * time.Millisecond
	// patience is how long the worker waits for one steward before it asks for another shard's work.
	patience = time.Second
	// askEvery spaces questions to a steward that has nothing, and askEmpty those to one that says that
	// nothing is open: whoever opens units again wakes.
	askEvery = 15 * time.Second
	askEmpty = 2 * time.Minute
	// askDone spaces questions about all shards together of which nothing is open, and askLent those about all that have
	// nothing to lend.
	askDone = 5 * time.Second
	askLent = time.Second
	// minAsk spaces exchanges for one shard, tellAfter those that only tell what is no longer held, and
	// wakeEvery those that follow wakes: the first is followed at once, for a job may be opened for lending
	// just after an agent asked in vain.
	minAsk    = 20 * time.Millisecond
	tellAfter = 200 * time.Millisecond
	wakeEvery = 500 * time.Millisecond
	// sliceWork is how much work of short units a slot takes at once, sliceUnits how many of them at most, and
	// after sliceLong it begins no other of them.
	sliceWork  = 10 * time.Millisecond
	sliceUnits = 100
	sliceLong  = 100 * time.Millisecond
	// queueLong is how long units wait here for their program, or behind long ones, while another agent may have a slot
	// free.
	queueLong = 10 * time.Second
	// refreshEvery is how often the worker looks for live jobs where nobody wakes it, as whatever changes them does, and
	// overdueEvery where one is past its time that the store calls live: it may go by another clock than this machine's.
	refreshEvery = 15 * time.Second
	overdueEvery = time.Second
	// maxHeld bounds the bundles held of one shard, well below what a steward takes for a lie.
	maxHeld = 2 * steward.MaxLease
	// forever is longer than any wait.
	forever = time.Duration(math.MaxInt64)
)

// step starts what can start now and returns when to look again at the latest.
func (w *Worker) step(ctx context.Context, now time.Time) time.Duration {
	w.active = w.actives()
	defer func() { w.active = nil }()
	w.meter(now, false)
	w.wake(now)
	w.stopStalled(now)
	if !now.Before(w.refreshAt) {
		w.refresh(now)
		w.active = nil // to look again
		w.active = w.actives()
		w.finishAll(now.Add(-partAfter), now)
	}
	w.checkStore(now)
	w.heed(now)
	w.takeBack(now)
	w.letOthers(now)
	w.releaseOnHold(now)
	if s := w.overtaker(now); s != nil && !w.hungry(now) {
		w.askForWork(ctx, s, now)
	}
	w.startUnits(ctx, now)
	w.releaseOvertaken(now)
	if w.usedSlots() >= w.slots() {
		w.full = now
	}
	w.tellWorking()
	if w.backlog >= maxBacklog {
		w.finishAll(now, now) // no unit starts that could end their bundles
	}
	w.ask(ctx, now)
	w.tellAside(w.saving, now)
	w.letGo(w.saving)
	for w.flushDue(now) {
		w.flush(ctx)
	}
	w.leaveShards(ctx, now)
	w.reportClosing(ctx, now)
	if !now.Before(w.pushAt) {
		w.push(ctx, now)
	}
	return w.nextLook(now)
}

// tellWorking says whether units run, or a program is compiled for them, when that has changed.
func (w *Worker) tellWorking() {
	if busy := len(w.running) > 0 || w.slots() > 0 && w.compiles(); busy != w.busy && w.o.Working != nil {
		w.busy = busy
		w.o.Working(busy)
	}
}

func (w *Worker) compiles() bool {
	for _, p := range w.programs {
		if p.compiles.Load() {
			return true
		}
	}
	return false
}

// refresh brings the shards in line with the live jobs.
func (w *Worker) refresh(now time.Time) {
	w.refreshAt = now.Add(refreshEvery)
	live := map[jobs.JobID]bool{}
	for _, j := range w.o.Store.Jobs(true) {
		if j.Manifest.Supported() != nil {
			continue // a newer agent will run it
		}
		live[j.ID] = true
		// It is live at that very moment.
		w.refreshAt = earlier(w.refreshAt, later(j.Manifest.Expires.Add(1), now.Add(overdueEvery)))
		for n := range j.Manifest.Shards() {
			id := jobs.ShardID{Job: j.ID, Shard: n}
			if w.shards[id] == nil {
				s := &shard{id: id, job: j, bundles: map[uint64]*bundle{}, waitingSince: now}
				s.changed = len(w.untold(s, jobs.AgentID{}, now)) > 0
				s.refusal = w.refuses(s)
				s.asides, s.texts = w.said(id)
				w.shards[id] = s
			}
			s := w.shards[id]
			s.control = j.Control()
			if s.refusal != nil { // A sandbox may have passed its self-test since.
				s.refusal = w.refuses(s)
			}
		}
	}
	for id, s := range w.shards {
		if !live[id.Job] {
			w.close(s, now)
		}
	}
	w.tidy()
}

// woken lets the worker look at a job at once.
func (w *Worker) woken(job jobs.JobID, now time.Time) {
	w.refreshAt = time.Time{}
	for id, s := range w.shards {
		if id.Job != job {
			continue
		}
		s.empty, s.vain = 0, 0
		if at := later(now, s.wokenAt.Add(wakeEvery)); at.Before(s.askAt) || s.asking && !s.wokenAt.After(s.askedAt) {
			s.askAt, s.wokenAt = at, at
		}
	}
}

// startUnits fills free slots from the queues.
func (w *Worker) startUnits(ctx context.Context, now time.Time) {
	slots := w.slots()
	if slots == 0 {
		return // nothing else is fetched either
	}
	for _, s := range slices.SortedFunc(slices.Values(w.actives()), w.turn(now)) {
		if len(s.queue) == 0 || w.o.Runnable(s.id.Job) != nil {
			continue // it ended just now: whoever says so also wakes
		}
		p := w.prepare(ctx, s, now)
		if w.awaitsOvertaker(s, p, now) {
			continue
		}
		for w.mayStart(s, now) && len(s.queue) > 0 && w.backlog < maxBacklog && w.fits(s) && w.usedSlots()+s.cores() <= slots {
			n := w.together(s, p)
			tasks := s.queue[:n]
			s.queue = s.queue[n:]
			w.start(ctx, tasks, p, now)
		}
		if slots > 0 && w.reserves(s, now) {
			slots, s.servedAt = 0, now
		}
	}
}

// together returns how many units of a shard's queue a slot takes at once. Brief ones share the way to the slot and
// back, which costs more than they do.
func (w *Worker) together(s *shard, p *program) int {
	if !s.brief(p) {
		return 1
	}
	return max(1, min(int(sliceWork/max(p.unit, sliceWork/sliceUnits)), len(s.queue)/(2*max(1, w.slots()))))
}

// takeBack lets other slots have the units that wait behind one that turns out to be long.
func (w *Worker) takeBack(now time.Time) {
	for r := range w.running {
		if now.Sub(r.since) >= sliceLong {
			w.requeue(r.shard, r.left())
		}
	}
}

// letOthers gives back what waits for a slot where none gets free soon. This agent asks again when one does.
func (w *Worker) letOthers(now time.Time) {
	if slots := w.slots(); slots == 0 || w.usedSlots() < slots && !w.waitsForSlots(now) {
		return
	}
	for r := range w.running {
		if now.Sub(r.since) < queueLong || r.remains(now) < queueLong {
			return
		}
	}
	w.handBackWaiting(func(s *shard) bool { return !w.reserves(s, now) }, now)
}

// waitsForSlots reports whether a queued unit is ready but takes more slots than are free.
func (w *Worker) waitsForSlots(now time.Time) bool {
	free := w.slots() - w.usedSlots()
	return slices.ContainsFunc(w.actives(), func(s *shard) bool { return len(s.queue) > 0 && s.cores() > free && w.mayStart(s, now) })
}

// mayStart reports whether the shard's units may start: the job is not past its time, a steward answered
// lately, and the program is here.
func (w *Worker) mayStart(s *shard, now time.Time) bool {
	return !s.isOnHold() && !now.After(s.job.Manifest.Expires) && w.heardLately(s, now) && w.programs[s.id.Job].startable()
}

// heardLately reports whether a steward answered within the time that leases live, before now or, where the clock was
// set back since, after it: then nobody knows how long ago that was.
func (w *Worker) heardLately(s *shard, now time.Time) bool {
	return now.Sub(s.answered).Abs() <= w.o.Lease.TTL
}

// ask exchanges with stewards: to get work before the slots run out of it, to renew what is held, and to
// tell of what is no longer held. It asks for work one steward at a time, so that submitters get their turns;
// the answer makes the next step.
func (w *Worker) ask(ctx context.Context, now time.Time) {
	var first *shard
	if w.hungry(now) {
		first = w.firstForWork(now)
	}
	for _, s := range w.actives() {
		if s != first && !now.Before(w.askDue(s, now, false)) {
			w.exchange(ctx, s, false, now)
		}
	}
	if first != nil {
		w.askForWork(ctx, first, now)
	}
}

func (w *Worker) askForWork(ctx context.Context, s *shard, now time.Time) {
	if w.active != nil && !slices.Contains(w.active, s) {
		w.active = append(w.active, s)
	}
	w.exchange(ctx, s, true, now)
}

// firstForWork returns the shard whose turn it is to be asked for work; nil: none may be now.
func (w *Worker) firstForWork(now time.Time) (first *shard) {
	before := w.turn(now)
	for _, s := range w.shards {
		if !now.Before(s.askAt) && (first == nil || before(s, first) < 0) && !now.Before(w.workDue(s, now)) {
			first = s
		}
	}
	return first
}

// askDue returns when the shard's next exchange falls due.
func (w *Worker) askDue(s *shard, now time.Time, hungry bool) time.Time {
	due := never(now)
	if s.asking {
		return due
	}
	if len(s.bundles) > 0 {
		due = s.askedAt.Add(w.o.Lease.Period)
	}
	if s.changed {
		due = s.askedAt.Add(tellAfter)
	}
	if hungry {
		due = earlier(due, w.workDue(s, now))
	}
	return later(due, later(s.retryAt, s.askedAt.Add(minAsk)))
}

// workDue returns when the shard may be asked for work. A queue that cannot start gets no longer.
func (w *Worker) workDue(s *shard, now time.Time) time.Time {
	if s.asking || s.refusal != nil || s.control.Held || len(s.bundles) >= maxHeld || len(s.queue) > 0 && !w.mayStart(s, now) || w.crowded(s, now) ||
		w.lacksRoom(s) {
		return never(now)
	}
	return later(s.askAt, later(s.restUntil, later(s.retryAt, s.askedAt.Add(minAsk))))
}

// lacksRoom reports whether the shard's results did not fit here, and still would not.
func (w *Worker) lacksRoom(s *shard) bool {
	return s.lacks > 0 && w.o.RoomFor(s.id.Job) < int64(w.backlog)+s.lacks
}

// hungry reports whether it is time to ask for work.
func (w *Worker) hungry(now time.Time) bool { return w.mayAsk(now) && w.supply(now) < lowWater }

// mayAsk reports whether this agent can take work and is not waiting for a steward's answer.
func (w *Worker) mayAsk(now time.Time) bool {
	if w.backlog >= maxBacklog || w.unfit || w.slots() == 0 {
		return false
	}
	for _, s := range w.actives() {
		if s.asking && s.wanting && now.Sub(s.askedAt) < patience {
			return false
		}
	}
	return true
}

// supply is how long the slots have work. Work of unknown length lasts for ever: there is time to ask when it
// has been measured. So does a long unit, until it is nearly over, so that no unit waits here for minutes
// while another agent has a slot free. What is frozen goes on before anything else starts.
func (w *Worker) supply(now time.Time) time.Duration { return w.supplyOf(w.actives(), now) }

// supplyOf is supply, counting only the queues of some shards.
func (w *Worker) supplyOf(shards []*shard, now time.Time) time.Duration {
	if w.anyFrozen() {
		return forever
	}
	slots := w.slots()
	queued, work := 0, time.Duration(0)
	for _, s := range shards {
		if len(s.queue) == 0 {
			continue
		}
		fit, p := w.fitSoon(s, now), w.programs[s.id.Job]
		if !w.mayStart(s, now) {
			if p != nil && p.loading && now.Sub(p.since) < queueLong {
				queued += min(len(s.queue), fit) * s.cores() // a slot is for them soon
			}
			continue
		}
		if fit == 0 {
			continue
		}
		if w.reserves(s, now) {
			queued += slots
		}
		unit := p.unit
		if queued += min(len(s.queue), fit) * s.cores(); unit == 0 {
			work = forever
		}
		if work < forever/2 {
			work += time.Duration(min(float64(len(s.queue)*s.cores())*float64(unit), float64(forever/4)))
		}
	}
	if queued < slots-w.usedSlots() {
		return 0
	}
	soonest := forever
	for r := range w.running {
		soonest = min(soonest, r.remains(now))
	}
	if soonest == forever || work == forever {
		return forever
	}
	return soonest + work/time.Duration(max(1, slots))
}

// remains is how long a run takes yet, by what its job's units took; forever where none has ended, or this one is
// unlike them.
func (r *run) remains(now time.Time) time.Duration {
	left := time.Duration(1+len(r.ahead))*r.program.unit - now.Sub(r.since)
	if r.program.unit == 0 || left < -queueLong {
		return forever
	}
	return max(0, left)
}

// wanted is how many slots to ask a shard's work for: all that there is memory for when units are short, else only those
// that are free.
func (w *Worker) wanted(s *shard, p *program, now time.Time) int {
	fit := w.fitSoon(s, now)
	if p != nil && p.unit > 0 && p.unit < lowWater {
		return max(1, min(w.slots()/s.cores(), fit))
	}
	free := w.slots() - w.usedSlots()
	for _, s := range w.actives() {
		free -= len(s.queue) * s.cores()
	}
	return max(1, min(free/s.cores(), fit-len(s.queue)))
}

// nextLook is when something falls due without an event.
func (w *Worker) nextLook(now time.Time) time.Duration {
	next := now.Add(min(askEvery, w.o.Lease.TTL/2)) // wake would take longer pauses for a sleep of the machine
	hungry := w.hungry(now)
	if hungry {
		for _, s := range w.shards {
			if s.askAt.Before(next) { // it may be asked later than that, never sooner
				next = earlier(next, w.workDue(s, now))
			}
		}
	}
	for _, s := range w.actives() {
		next = earlier(next, w.askDue(s, now, hungry))
		if s.asking && s.wanting && now.Sub(s.askedAt) < patience {
			next = earlier(next, s.askedAt.Add(patience))
		}
		if p := w.programs[s.id.Job]; p != nil && p.loading && now.Sub(p.since) < patience {
			next = earlier(next, p.since.Add(patience)) // see awaitsOvertaker
		}
		if !s.woke.IsZero() {
			next = earlier(next, now.Add(confirmWithin/4))
		}
		if len(s.bundles) > 0 {
			next = earlier(next, later(w.refreshAt, s.job.Manifest.Expires))
		}
		next = earlier(next, w.leaveDue(s, now))
	}
	if !w.metered.IsZero() && !w.holds() {
		next = earlier(next, w.metered.Add(meterEvery))
	}
	if supply := w.supply(now); !hungry && supply >= lowWater && supply-lowWater < askEvery {
		// The supply does not shrink while a unit is overdue. Without a floor, one just above lowWater would be a busy loop.
		next = earlier(next, now.Add(max(supply-lowWater+1, minAsk)))
	}
	for r := range w.running {
		if len(r.ahead) > 0 {
			next = earlier(next, r.since.Add(sliceLong))
		}
	}
	if len(w.finished) > 0 && w.flushes < maxFlushes {
		next = earlier(next, w.flushTime())
	}
	if len(w.reports) > 0 {
		next = earlier(next, w.pushAt)
	}
	return max(0, next.Sub(now))
}

// never is a time that does not fall due.
func never(now time.Time) time.Time { return now.Add(24 * time.Hour) }

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
