package schedule

import (
	"slices"
	"time"

	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/peer/steward"
	"idlegrid/jobs"
	"idlegrid/jobs/when"
)

// If long units fill an agent, a job with an express turn may pause one of them, and run one unit in its place. The paused run
// keeps its slots and memory in the View, so that nothing else takes them. Only the decisions in this file look past it.

// Preemption is a pause in progress.
type Preemption struct {
	For jobs.ShardID
	// Until is when the express job's allowance is spent.
	Until time.Time
}

// Pause starts a Preemption.
type Pause struct {
	Preemption
	Run   int // the index in View.Runs
	Cores int // the slots that the allowance pays for
}

// withPaused returns the agent's resources as an express unit sees them while the i-th run is paused. A paused run counts with the
// memory that it has, because it cannot grow.
func (v *View) withPaused(i int) *View {
	paused := *v
	paused.Runs = slices.Clone(v.Runs)
	r := &paused.Runs[i]
	r.Cores, r.Memory = 0, min(r.Memory, r.PausedMemory)
	return &paused
}

func (s *Shard) withMemory(bytes uint64) *Shard {
	changed := *s
	changed.Memory = bytes
	return &changed
}

// pauseFor returns the pause that makes room for a shard's unit, or nil if none is needed or possible. It prefers a run with few
// cores, and then the one that was frozen least.
func (p *planner) pauseFor(s *Shard) (best *Pause) {
	if s.Allowance == 0 || p.Preemption != nil || p.plan.Pause != nil || p.anyFrozen() || p.getsSlotSoon(s) {
		return nil
	}
	for i := range p.Runs {
		r := &p.Runs[i]
		length := s.Allowance / time.Duration(r.Cores)
		if length < max(steward.MinPreemption, s.Time) || !p.mayPause(r, s) || !p.withPaused(i).fitsNow(s.withMemory(s.LeastMemory)) {
			continue
		}
		if best == nil || r.Cores < best.Cores || r.Cores == best.Cores && r.FrozenFor < p.Runs[best.Run].FrozenFor {
			best = &Pause{Preemption{For: s.ID, Until: p.Now.Add(length)}, i, r.Cores}
		}
	}
	return best
}

// getsSlotSoon reports whether a shard's unit fits within seconds without a pause, or its job has a slot here already.
func (p *planner) getsSlotSoon(s *Shard) bool {
	soon := p.View
	soon.Runs = slices.DeleteFunc(slices.Clone(p.Runs), func(r Run) bool {
		return r.Stopping || r.yieldsTo(s) || r.remaining(p.Now, longWait) < longWait/2
	})
	return soon.fitsNow(s) || slices.ContainsFunc(p.Runs, func(r Run) bool { return r.Shard.Job == s.ID.Job })
}

// mayPause reports whether a run may be paused for a shard. However many people run tests, it runs for half of the time, which also
// keeps its lease from becoming overdue.
func (p *planner) mayPause(r *Run, s *Shard) bool {
	age, long := p.Now.Sub(r.Started), longWait
	if r.JobUnits <= smallJobUnits {
		long = time.Minute // It may be a quick test itself.
	}
	return r.PausedMemory > 0 && !r.Stopping && r.Cores >= s.Cores && (s.Preferred || !r.Preferred) &&
		max(age, r.Time) >= long && r.FrozenFor <= max(age/2, steward.MinPreemption)
}

// preemptingRequestAt returns when a shard may be asked for a unit that would pause a run.
func (p *planner) preemptingRequestAt(s *Shard) time.Time {
	if s.Queued > 0 || p.pauseFor(s) == nil || p.Blockers(s).Any(preventRequest&^EnoughLeased) {
		return when.Never()
	}
	return when.Later(s.PreemptAt, when.Later(s.Link.RequestAt, s.BackoffUntil))
}

// mayRequestPreempting reports whether the agent is free to ask for such a unit. It handles one at a time.
func (p *planner) mayRequestPreempting() bool {
	return p.mayRequest() && !slices.ContainsFunc(p.Shards, func(s Shard) bool { return s.Preempts && s.Queued > 0 })
}

// requestPreempting asks for an express unit although the agent is full. It returns when that is next due.
func (p *planner) requestPreempting() (next time.Time) {
	if next = when.Never(); !p.mayRequestPreempting() {
		return next
	}
	for i := range p.Shards {
		s := &p.Shards[i]
		at := p.preemptingRequestAt(s)
		if !at.After(p.Now) {
			p.exchange(s, Exchange{Shard: s.ID, Slots: 1, Preempting: true})
			break
		}
		next = when.Earlier(next, at)
	}
	return next
}

// preempt starts, continues or ends a pause. The pause begins before the express job is loaded, because that needs a slot too.
func (p *planner) preempt() {
	if p.Preemption != nil {
		p.continuePreemption()
		return
	}
	for i := 0; i < len(p.Shards) && p.plan.Pause == nil; i++ {
		if s := &p.Shards[i]; p.awaitsPause(s) {
			p.plan.Pause = p.pauseFor(s)
		}
	}
}

// awaitsPause reports whether a shard has a unit that could use a paused run's slot once its program is loaded.
func (p *planner) awaitsPause(s *Shard) bool {
	return s.Preempts && s.Queued > 0 && !p.Blockers(s).Any(AgentWide|preventStart&^ProgramMissing)
}

func (p *planner) continuePreemption() {
	paused := slices.IndexFunc(p.Runs, func(r Run) bool { return r.Paused && !r.Stopping })
	shard := slices.IndexFunc(p.Shards, func(s Shard) bool { return s.ID == p.Preemption.For })
	if paused < 0 || shard < 0 {
		p.plan.Resume = true
		return
	}
	s, others := &p.Shards[shard], p.View
	express := slices.IndexFunc(p.Runs, func(r Run) bool { return r.Shard == s.ID })
	whole, least := s, s.withMemory(s.LeastMemory)
	if express >= 0 {
		whole = s.withMemory(p.Runs[express].Memory)
		least = whole
		others.Runs = slices.Clone(p.Runs)
		others.Runs[express].Demand = Demand{}
	}
	switch {
	case others.fitsNow(whole) || express < 0 && !p.awaitsPause(s):
		p.plan.Resume = true
	case !p.Now.Before(p.Preemption.Until) || !others.withPaused(paused).fitsNow(least):
		p.release(s, lease.All, lease.PauseEnded)
		p.plan.Resume = true
	case express < 0 && p.startable(s):
		limit := s.Memory
		s.Memory = min(limit, others.withPaused(paused).FreeMemory(s))
		p.start(s)
		s.Memory = limit
	}
}
