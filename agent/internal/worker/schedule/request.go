package schedule

import (
	"slices"
	"time"

	"idlegrid/jobs/when"
)

// demand is which work the agent would request now.
type demand int

const (
	noWork demand = iota
	anyWork
	workToDisplaceCopies // the slots are full, but some run copies
)

func (p *planner) demand() demand {
	switch {
	case !p.mayRequest():
		return noWork
	case p.supply(p.Shards) < lowWater:
		return anyWork
	case !p.anyFrozen() && !p.anyQueued() && slices.ContainsFunc(p.Runs, func(r Run) bool { return r.IsCopy }):
		return workToDisplaceCopies
	}
	return noWork
}

func (p *planner) wantsWorkFrom(s *Shard, d demand) bool {
	return d == anyWork || d == workToDisplaceCopies && p.youngestCopy(s) != nil
}

// mayRequest reports whether the agent can take work, and is not waiting for the reply to another request.
func (p *planner) mayRequest() bool {
	if p.AgentBlockers().Any(preventRequest) {
		return false
	}
	for i := range p.Shards {
		if p.Shards[i].awaitsReply(p.Now) {
			return false
		}
	}
	return true
}

func (p *planner) anyQueued() bool {
	for i := range p.Shards {
		if p.Shards[i].Queued > 0 {
			return true
		}
	}
	return false
}

// requestAt returns the earliest time at which the shard may be asked for work.
func (p *planner) requestAt(s *Shard) time.Time {
	if p.Blockers(s).Any(preventRequest) {
		return when.Never()
	}
	return when.Later(s.Link.RequestAt, s.BackoffUntil)
}

// firstDue returns the index of the first shard that may be asked to meet a demand, or -1.
func (p *planner) firstDue(d demand) int {
	for i := 0; d != noWork && i < len(p.Shards); i++ {
		if s := &p.Shards[i]; p.wantsWorkFrom(s, d) && p.Pollable(s) {
			return i
		}
	}
	return -1
}

// requestWork asks for more units before the slots run out of them.
func (p *planner) requestWork() {
	if i := p.firstDue(p.demand()); i >= 0 {
		p.request(&p.Shards[i])
	}
}

// requestOutOfTurn asks for work although enough units are queued, if a slot frees up soon and the queued units belong to jobs
// with a later turn. Otherwise a large bundle would keep other jobs waiting until its last unit.
func (p *planner) requestOutOfTurn() {
	if len(p.Shards) < 2 || !p.mayRequest() || p.supply(nil) >= lowWater || p.supply(p.Shards) < lowWater {
		return
	}
	first := p.firstDue(anyWork)
	if first < 0 {
		return
	}
	s := &p.Shards[first]
	end := first + 1
	for end < len(p.Shards) && p.Shards[end].ID.Job == s.ID.Job {
		end++
	}
	if p.supply(p.Shards[:end]) < lowWater {
		p.request(s)
	}
}

func (p *planner) request(s *Shard) {
	slots := p.slotsToRequest(s)
	p.exchange(s, Exchange{Shard: s.ID, Slots: slots, CopySlots: min(slots, p.slotsForCopies(s))})
}

// slotsToRequest returns the number of free slots, or of all slots if the shard's units are short. Memory limits both.
func (p *planner) slotsToRequest(s *Shard) int {
	if s.Overtakes {
		return 1
	}
	fit := p.fitSoon(s)
	if s.Time > 0 && s.Time < lowWater {
		return max(1, min(p.Machine.Offered.Slots/s.Cores, fit))
	}
	free := p.FreeSlots()
	for i := range p.Shards {
		free -= p.Shards[i].Queued * p.Shards[i].Cores
	}
	return max(1, min(free/s.Cores, fit-s.Queued))
}

// slotsForCopies returns how many copies of a shard's late units could start now without taking a slot from other work.
func (p *planner) slotsForCopies(s *Shard) int {
	for i := range p.Shards {
		other := &p.Shards[i]
		if other.Queued > 0 || other != s && !other.Link.Exhausted && p.Pollable(other) {
			return 0
		}
	}
	return int(min(uint64(max(0, p.FreeSlots())/s.Cores), p.FreeMemory(s)/s.Memory))
}

// supply estimates how long the runs and the queues of some shards keep all slots busy.
//
// Work of unknown length lasts forever: there is time to ask once it has been measured. A long run counts until it is nearly
// over, so that no unit waits here for minutes while another agent has a free slot. An overdue run is of unknown length
// again, so that the agent does not ask for the units that it has just released.
func (p *planner) supply(shards []Shard) time.Duration {
	if p.anyFrozen() || p.Preemption != nil {
		return forever // A frozen or paused unit gets the next free slot.
	}
	claimedSlots, queuedWork := 0, time.Duration(0)
	for i := range shards {
		if s := &shards[i]; s.Queued > 0 {
			slots, work := p.queuedSupply(s)
			claimedSlots += slots
			queuedWork += min(work, forever-queuedWork)
		}
	}
	if claimedSlots < p.FreeSlots() {
		return 0
	}
	untilFreeSlot := forever
	for i := range p.Runs {
		untilFreeSlot = min(untilFreeSlot, p.Runs[i].remaining(p.Now, lowWater))
	}
	if untilFreeSlot == forever || queuedWork == forever {
		return forever
	}
	return untilFreeSlot + queuedWork/time.Duration(max(1, p.Machine.Offered.Slots))
}

// queuedSupply returns how many slots a shard's queue will take soon, and how much work it is for one slot.
func (p *planner) queuedSupply(s *Shard) (slots int, work time.Duration) {
	slots = min(s.Queued, p.fitSoon(s)) * s.Cores
	switch {
	case !p.startable(s) && s.loadingForLessThan(longWait, p.Now):
		return slots, 0
	case !p.startable(s) || slots == 0:
		return 0, 0
	case p.reserves(s):
		slots += p.Machine.Offered.Slots
	}
	if s.Time == 0 {
		return slots, forever
	}
	return slots, time.Duration(min(float64(s.Queued*s.Cores)*float64(s.Time), float64(forever/4)))
}
