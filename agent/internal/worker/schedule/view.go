// Package schedule decides what a worker does next: which leases to release, which units to start, which steward to ask for
// work, and when to decide again.
//
// Decide is a pure function of a View. It has no clock, does no I/O and does not modify its argument. Every condition that
// keeps a job waiting is one of the Blockers, and is computed in one place. The scheduler, its timer, gridagent status and
// gridctl why all read those values, so they cannot disagree.
package schedule

import (
	"math"
	"time"

	"idlegrid/agent/internal/worker/link"
	"idlegrid/jobs"
)

// forever is longer than any wait.
const forever = time.Duration(math.MaxInt64)

// View is everything that a decision depends on.
type View struct {
	Now     time.Time
	Machine Machine
	// Runs are in the order in which they started.
	Runs []Run
	// Shards are in the order of their Turn. Shards with nothing to do before the next decision may be left out.
	Shards []Shard
	// Preemption is nil unless a run is paused.
	Preemption *Preemption
}

// Machine describes the agent and the resources that its owner offers.
type Machine struct {
	Offered Resources
	// SlotsSince is when the number of offered slots last changed.
	SlotsSince time.Time
	// Capacity is the largest recent allotment. Unlike Offered, it does not reveal whether the owner is present.
	Capacity    Resources
	TotalMemory uint64 // bytes; 0: unknown

	// GiveBack means that the owner has been back for a while, so work that is not running should move to other agents.
	GiveBack bool
	// Metered means that downloads cost money.
	Metered bool
	// KeepFrozen is how long a frozen unit may be kept after its lease is released; 0: not at all.
	KeepFrozen time.Duration
	// KeptMemory is how many bytes the kept units may use together; 0: no limit.
	KeptMemory uint64

	// Conditions are the blockers that apply to the whole agent, from Stopping to BacklogFull.
	Conditions Blockers
}

// Resources are the slots and the memory for units.
type Resources struct {
	Slots  int
	Memory uint64 // bytes; 0: no limit
}

// Demand is what one unit of a job needs.
type Demand struct {
	Cores  int
	Memory uint64 // the unit's limit in bytes, at least 1; it may use that much at any time
	// Time is the moving average of the job's units on this agent; 0: none has finished.
	Time time.Duration
}

// ProgramState is the state of a job's program, packages and shared files on this agent.
type ProgramState int

// The states of a program.
const (
	NotLoaded  ProgramState = iota
	Loading                 // files are being fetched, or a module is being compiled
	Installing              // packages are being installed
	Ready
	Unusable // every unit fails at once, without using a slot
)

// Job is the state of a job on this agent.
type Job struct {
	Demand
	Native bool
	// Batched means that the units are so short that a slot takes several at once.
	Batched bool
	// Overtakes means that the job has its place only by an express turn; see express.go.
	Overtakes bool
	// Allowance is the slot time for which the job may pause a run; see preempt.go.
	Allowance time.Duration
	// LeastMemory is the lowest limit with which such a unit may start. It is below Memory if the limit can grow.
	LeastMemory uint64
	// Preferred means that this machine's policy prefers the submitter.
	Preferred bool

	Program      ProgramState
	LoadingSince time.Time
	BackoffUntil time.Time
	// Conditions are the blockers that only the worker can determine: Held, Ended, Refused, NoRoom and NoSteward.
	Conditions Blockers
}

// Shard is the state of one shard of a job on this agent.
type Shard struct {
	ID jobs.ShardID
	Job
	Link link.Status

	Held       int // bundles
	Queued     int // units
	NextIsCopy bool
	// Preempts means that the queued units came from a preempting request. PreemptAt is the earliest time for the next one.
	Preempts  bool
	PreemptAt time.Time

	// WaitingSince is when the shard last ran here, was new, or had no work.
	WaitingSince time.Time
	// StarvedSince is since when every Plan has listed the shard as starved and none of its units has started, or zero.
	StarvedSince time.Time
	// StarvedReleases is how often its units were released for lack of a slot since one of them last started.
	StarvedReleases int
}

// Run is a unit in a slot, or a batch of short units.
type Run struct {
	Shard  jobs.ShardID
	Bundle uint64
	Demand
	Pending int // units of the batch that have not started

	Started        time.Time
	FrozenAt       time.Time // zero: it is not frozen
	ParkedAt       time.Time // zero: it is not parked
	CheckpointedAt time.Time // zero: this run has stored no checkpoint

	Unsaved time.Duration // the work that ending it would lose

	IsCopy   bool
	Stopping bool // its lease has ended, and its process is about to

	Paused       bool          // for an express unit; it does not count as frozen
	PausedMemory uint64        // the bytes that it keeps if it is paused; 0: it cannot be paused
	FrozenFor    time.Duration // by the freezes and pauses that have ended
	Preferred    bool          // as in Job
	JobUnits     uint64
}

func (r *Run) frozen() bool { return !r.FrozenAt.IsZero() }

func (r *Run) parked() bool { return !r.ParkedAt.IsZero() }

// remaining estimates how much longer the run takes. It is forever if no unit of the job has finished, or this one is overdue by
// more than the tolerance.
func (r *Run) remaining(now time.Time, tolerance time.Duration) time.Duration {
	left := time.Duration(1+r.Pending)*r.Time - now.Sub(r.Started)
	if r.Time == 0 || r.Paused || left <= -tolerance {
		return forever
	}
	return max(0, left)
}

// yieldsTo reports whether the run is a copy that must give up its slot for a shard's units.
func (r *Run) yieldsTo(s *Shard) bool {
	return r.IsCopy && !r.frozen() && r.Shard.Job != s.ID.Job && !s.NextIsCopy
}

func (s *Shard) loadingForLessThan(limit time.Duration, now time.Time) bool {
	return (s.Program == Loading || s.Program == Installing) && now.Sub(s.LoadingSince) < limit
}

// awaitsReply reports whether a request for work is in flight and its reply is expected soon.
func (s *Shard) awaitsReply(now time.Time) bool {
	return !s.Link.RequestSentAt.IsZero() && now.Sub(s.Link.RequestSentAt) < replyWait
}
