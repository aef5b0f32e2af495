package schedule

import (
	"slices"
	"time"

	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/internal/worker/link"
	"idlegrid/jobs"
	"idlegrid/jobs/when"
)

const (
	// lowWater is how much work is left when the agent requests more, so that slots never wait for a reply. It is short,
	// because at the end of a job it is also how much longer one agent may work than the others.
	lowWater = 250 * time.Millisecond
	// replyWait is how long the agent waits for one steward before it asks for another shard's work.
	replyWait = time.Second
	// queueWait is how long a leased unit may wait here for a slot. Another agent may have a free one.
	queueWait = 2 * lowWater
	// longWait separates short units from long ones, and bounds how long a slot stays empty for a program that is loading.
	longWait = 10 * time.Second

	// A slot takes batchWork of very short units at once, but at most batchUnits of them. Starting them one by one would cost
	// more than running them.
	batchWork  = 10 * time.Millisecond
	batchUnits = 100
	// BatchedUnitTime is the longest average time of units that are batched.
	BatchedUnitTime = batchWork / 2
	// BatchTimeout is the age at which a batch starts no more units.
	BatchTimeout = 100 * time.Millisecond
)

// Plan is a decision. The worker applies Releases, Pause and Resume first. If they change anything, it decides again instead of
// carrying out the rest.
type Plan struct {
	Releases []Release
	// Pause, if set, starts a preemption, and Resume ends one.
	Pause  *Pause
	Resume bool
	// Loads are the jobs whose programs should start loading.
	Loads []jobs.JobID
	// StopFetching cancels the downloads of programs, inputs and checkpoints.
	StopFetching bool
	Starts       []Start
	// Exchanges has at most one request for work, so that submitters get their turns. The others are heartbeats.
	Exchanges []Exchange

	// FrozenMemory is how many bytes frozen processes may use together, or NoLimit.
	FrozenMemory uint64
	// Starved lists the shards with queued units that get no slot.
	Starved []jobs.ShardID
	// SlotsFull reports whether no slot is free after the starts.
	SlotsFull bool
	// WakeAt is when to decide again, unless something happens earlier.
	WakeAt time.Time
}

// Release releases leases of a shard.
type Release struct {
	Shard    jobs.ShardID
	Selector lease.Selector
	Reason   lease.Reason
}

// Start starts a shard's first queued units in one slot.
type Start struct {
	Shard  jobs.ShardID
	Units  int
	Memory uint64 // the highest limit that they may get
}

// Exchange is a call to a shard's steward.
type Exchange struct {
	Shard     jobs.ShardID
	Slots     int // to fill with work; 0: the call is only a heartbeat
	CopySlots int // how many of them may get copies of late units
	// Preempting means that the slot is that of a run which would be paused.
	Preempting bool
}

// planner builds a Plan. Its View shows the agent as it will be after the starts and the request that are planned so far.
type planner struct {
	View
	plan Plan
	// overtook is set once an express unit starts. That changes the order of turns, so further express units and requests wait
	// for the next decision, which follows at once.
	overtook bool
}

// Decide returns what the worker should do now.
func Decide(v View) Plan {
	p := planner{View: v}
	p.Runs, p.Shards = slices.Clone(v.Runs), slices.Clone(v.Shards)

	p.yieldToOwner()
	p.releaseUnusableLeases()
	if p.preempt(); p.plan.Pause != nil || p.plan.Resume {
		return p.plan
	}
	// A job whose turn has come asks before units start, so that they can leave it a free slot.
	p.requestOutOfTurn()
	reserving := p.startUnits()
	// The remaining steps depend on the slots that the starts leave.
	p.displaceCopy()
	p.releaseStarved(reserving)
	preemptAt := when.Never()
	if !p.overtook {
		preemptAt = p.requestPreempting()
		p.requestWork()
	}
	p.sendHeartbeats()

	p.plan.SlotsFull = p.FreeSlots() <= 0
	if p.plan.WakeAt = when.Earlier(preemptAt, p.nextWakeup()); p.overtook {
		p.plan.WakeAt = p.Now.Add(time.Millisecond)
	}
	return p.plan
}

// startUnits fills the free slots from the queues, in the order of turns. It returns the shard for which slots stay empty.
func (p *planner) startUnits() (reserving *Shard) {
	if p.Machine.Offered.Slots == 0 {
		return nil // Programs are not fetched either.
	}
	for i := range p.Shards {
		s := &p.Shards[i]
		if s.Queued == 0 || s.Conditions.Any(Ended) {
			continue
		}
		if s.Program == NotLoaded {
			p.load(s.ID.Job)
		}
		if reserving != nil {
			continue
		}
		for p.startable(s) && p.fitsNow(s) && !p.awaitsEarlierTurn(i) && !p.Machine.Conditions.Any(BacklogFull) {
			if s.Overtakes && p.overtook {
				break
			}
			p.overtook = p.overtook || s.Overtakes
			p.start(s)
		}
		if p.reserves(s) {
			reserving = s
		}
	}
	return reserving
}

func (p *planner) load(job jobs.JobID) {
	p.plan.Loads = append(p.plan.Loads, job)
	for i := range p.Shards {
		if s := &p.Shards[i]; s.ID.Job == job {
			s.Program, s.LoadingSince = Loading, p.Now
		}
	}
}

func (p *planner) start(s *Shard) {
	units := s.Queued
	if s.Program != Unusable {
		units = p.batchSize(s)
		p.Runs = append(p.Runs, Run{Shard: s.ID, Demand: s.Demand, Pending: units - 1, Started: p.Now, IsCopy: s.NextIsCopy})
	}
	s.Queued -= units
	s.StarvedSince, s.StarvedReleases = time.Time{}, 0
	p.plan.Starts = append(p.plan.Starts, Start{s.ID, units, s.Memory})
}

// batchSize returns how many queued units one slot takes. It leaves enough for the other slots.
func (p *planner) batchSize(s *Shard) int {
	if !s.Batched {
		return 1
	}
	return max(1, min(int(batchWork/max(s.Time, batchWork/batchUnits)), s.Queued/(2*p.Machine.Offered.Slots)))
}

// awaitsEarlierTurn reports whether the units of the i-th shard should leave a slot empty for a moment, because units of a job
// with an earlier turn are about to arrive. Those would be released again if they had to wait for another unit to end.
func (p *planner) awaitsEarlierTurn(i int) bool {
	s := &p.Shards[i]
	if s.Time < lowWater {
		return false
	}
	loadWait := replyWait
	if s.Time >= longWait {
		loadWait = longWait
	}
	awaitsReply := func(other Shard) bool { // A job that had no units at its last poll rarely has any now.
		return other.ID.Job != s.ID.Job && other.awaitsReply(p.Now) && (!other.Link.Exhausted || s.Time >= longWait)
	}
	return slices.ContainsFunc(p.Shards[:i], awaitsReply) || s.Cores > p.FreeSlots()-p.slotsOfLoadingShards(i, loadWait)
}

// slotsOfLoadingShards returns the slots that the first n shards will take as soon as their programs have loaded. A shard that has
// been loading for the limit or longer does not count.
func (p *planner) slotsOfLoadingShards(n int, limit time.Duration) (slots int) {
	for i := range n {
		if s := &p.Shards[i]; s.loadingForLessThan(limit, p.Now) {
			slots += s.Queued * s.Cores
		}
	}
	return slots
}

func (p *planner) sendHeartbeats() {
	for i := range p.Shards {
		if s := &p.Shards[i]; !p.Now.Before(s.Link.HeartbeatAt) {
			p.exchange(s, Exchange{Shard: s.ID})
		}
	}
}

func (p *planner) exchange(s *Shard, e Exchange) {
	p.plan.Exchanges = append(p.plan.Exchanges, e)
	s.Link.HeartbeatAt, s.Link.RequestAt = when.Never(), when.Never()
	if e.Slots > 0 {
		s.Link.RequestSentAt = p.Now
	}
}

// nextWakeup returns the earliest time at which the decision changes without an event. Rules that count in seconds or
// minutes have no deadline here; they rely on the worker deciding at least once in each link.PollInterval.
func (p *planner) nextWakeup() time.Time {
	next := p.Now.Add(link.PollInterval)
	wakeAt := func(t time.Time) { next = when.Earlier(next, t) }
	if p.Preemption != nil {
		wakeAt(p.Preemption.Until)
	}
	demand := p.demand()
	for i := range p.Shards {
		s := &p.Shards[i]
		wakeAt(s.Link.HeartbeatAt)
		if s.Link.RequestAt.Before(next) && p.wantsWorkFrom(s, demand) {
			wakeAt(p.requestAt(s))
		}
		if s.awaitsReply(p.Now) {
			wakeAt(s.Link.RequestSentAt.Add(replyWait))
		}
		if s.loadingForLessThan(replyWait, p.Now) {
			wakeAt(s.LoadingSince.Add(replyWait))
		} else if s.loadingForLessThan(longWait, p.Now) {
			wakeAt(s.LoadingSince.Add(longWait))
		}
		if releaseAt := p.releaseAt(s); releaseAt.After(p.Now) && slices.Contains(p.plan.Starved, s.ID) {
			wakeAt(releaseAt)
		}
		if s.Link.ConfirmBy.After(p.Now) {
			wakeAt(s.Link.ConfirmBy)
		}
	}
	if supply := p.supply(p.Shards); supply >= lowWater && supply-lowWater < link.PollInterval {
		// The supply does not shrink while a unit is overdue. Without a floor, one just above lowWater would be a busy loop.
		wakeAt(p.Now.Add(max(supply-lowWater+1, link.MinInterval)))
	}
	for i := range p.Runs {
		if r := &p.Runs[i]; r.Pending > 0 {
			wakeAt(r.Started.Add(BatchTimeout))
		}
	}
	return next
}
