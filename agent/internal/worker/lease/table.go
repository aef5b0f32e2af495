// Package lease tracks the bundles that an agent has leased from one shard, and the state of each of their units:
//
//	Accept ─▶ queued ─▶ running ◀─▶ frozen ─▶ parked
//	                       │ ▲                  │
//	                       │ └───── thawed ─────┘
//	                       ▼
//	                    finished ─▶ reported
//
// A lease ends in one of two ways: all its units are reported, or Table.Release ends it for a Reason. A release never
// discards finished units. They belong to the outbox, which reports them whether or not the lease still exists.
//
// A parked unit is a frozen process that outlives its lease. To the steward it looks released. If it thaws, the bundle is
// listed as held again, and the steward either accepts that or tells the agent to drop it.
//
// A run is hindered while it has lost more time to this machine than it has run, and at least 15 s. Lost time is frozen time and
// executor.Usage.Lost. Heartbeats carry that as one bit (progress.go), for which the steward grants a copy.
//
// The package has no clock and does no I/O. Only the worker's goroutine may use it, except where a method of Run says otherwise.
package lease

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"idlegrid/agent/peer/steward"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

// state is the state of a bundle's lease.
type state int

const (
	active   state = iota
	draining       // still leased, but only the units that have started will run
	parked         // released, while its frozen units are kept
	ended
)

// Bundle is one lease of a bundle. If the same bundle is leased again, that is a new Bundle.
type Bundle struct {
	Number  uint64
	Attempt uint32
	// Trial means that a failure must not be reported: the steward wants to try the bundle on another agent first.
	Trial bool

	state      state
	isCopy     bool
	unfinished int // queued units, and units in runs
	unreported int // finished units that are in no durable report
	failures   int
	parkedAt   time.Time

	isNew         bool // SetCopies has not seen it yet
	leasedAt      time.Time
	grantedAsCopy bool
	isBackstop    atomic.Bool
	executingAt   time.Time     // when one of its units was last seen executing
	contested     bool          // see SetContested
	finishedTime  time.Duration // the run time of its successful units
}

// Complete reports whether no more units will finish under this lease.
func (b *Bundle) Complete() bool { return b.unfinished == 0 || b.state == ended }

// Ended reports whether the lease is over and no process is kept.
func (b *Bundle) Ended() bool { return b.state == ended }

// Failures returns the number of units that have failed under this lease.
func (b *Bundle) Failures() int { return b.failures }

// IsCopy reports whether the bundle must yield to other jobs, because another agent's run is further.
func (b *Bundle) IsCopy() bool { return b.isCopy }

// IsBackstop reports whether the bundle races a further run that has no known problem. The slot's goroutine may call it too.
func (b *Bundle) IsBackstop() bool { return b.isBackstop.Load() }

// MayRunElsewhere reports whether the bundle is a copy, or its lease is so old that it could soon get one. The steward must then learn of
// its start at once, to stop one of two runs before a short draw can win. The slot's goroutine may call it too.
func (b *Bundle) MayRunElsewhere(now time.Time) bool {
	return b.grantedAsCopy || now.Sub(b.leasedAt) >= steward.MaxIdle/2
}

// ParkedAt returns when the bundle was parked, or zero if it is not parked.
func (b *Bundle) ParkedAt() time.Time {
	if b.state != parked {
		return time.Time{}
	}
	return b.parkedAt
}

// Kept reports whether the bundle is parked, or was when it ended. The steward knows nothing of its units then.
func (b *Bundle) Kept() bool { return !b.parkedAt.IsZero() }

// Unit is a unit under a lease.
type Unit struct {
	Bundle *Bundle
	Number uint64
}

// Table holds the leases of one shard.
type Table struct {
	manifest *manifest.Manifest
	shard    uint32
	onChange func(bundle uint64)

	bundles map[uint64]*Bundle // all that have not ended
	parked  int                // how many of them are parked
	queue   []Unit
	runs    []*Run
}

// NewTable returns an empty table. It calls onChange whenever a bundle leaves or re-enters the result of HeldRuns.
func NewTable(m *manifest.Manifest, shard uint32, onChange func(bundle uint64)) *Table {
	return &Table{manifest: m, shard: shard, onChange: onChange, bundles: map[uint64]*Bundle{}}
}

// Held returns the number of leased bundles. Parked bundles do not count.
func (t *Table) Held() int { return len(t.bundles) - t.parked }

// Queued returns the number of units that wait for a slot.
func (t *Table) Queued() int { return len(t.queue) }

// Running returns the number of runs, including those that are frozen, parked or being stopped.
func (t *Table) Running() int { return len(t.runs) }

// Empty reports whether no bundle is leased or parked.
func (t *Table) Empty() bool { return len(t.bundles) == 0 }

// Has reports whether a bundle is leased or parked.
func (t *Table) Has(bundle uint64) bool { return t.bundles[bundle] != nil }

// HasQueued reports whether a unit of a bundle waits for a slot.
func (t *Table) HasQueued(bundle uint64) bool {
	return t.Has(bundle) && slices.ContainsFunc(t.queue, func(u Unit) bool { return u.Bundle.Number == bundle })
}

// NextIsCopy reports whether the first queued unit is a copy.
func (t *Table) NextIsCopy() bool { return len(t.queue) > 0 && t.queue[0].Bundle.isCopy }

// HeldRuns lists the leased bundles for the steward, as runs of consecutive bundles of one attempt.
func (t *Table) HeldRuns() []*gridv1.Run {
	var runs []*gridv1.Run
	var last *gridv1.Run
	for _, number := range slices.Sorted(maps.Keys(t.bundles)) {
		switch b := t.bundles[number]; {
		case b.state == parked:
		case last != nil && last.First+uint64(last.Count) == number && last.Attempt == b.Attempt:
			last.Count++
		default:
			last = &gridv1.Run{First: number, Count: 1, Attempt: b.Attempt}
			runs = append(runs, last)
		}
	}
	return runs
}

// Finish records that a unit has a result. Its bundle stays leased until Reported is called for the result.
func (t *Table) Finish(u Unit, failed bool) {
	t.unpark(u.Bundle) // The unit may have thawed and finished since the last step.
	u.Bundle.unfinished--
	u.Bundle.unreported++
	if failed {
		u.Bundle.failures++
	}
}

// Reported records that some finished units of a bundle are in a durable report, or never will be.
func (t *Table) Reported(b *Bundle, units int) {
	b.unreported -= units
	t.endIfDone(b)
}

// abandon records that a unit will not run under its lease.
func (t *Table) abandon(u Unit) {
	u.Bundle.unfinished--
	t.endIfDone(u.Bundle)
}

func (t *Table) endIfDone(b *Bundle) {
	if b.unfinished == 0 && (b.unreported == 0 || b.state == parked) {
		t.setState(b, ended)
	}
}

// setState is the only place that changes a bundle's state.
func (t *Table) setState(b *Bundle, to state) {
	from := b.state
	if from == to || from == ended {
		return
	}
	b.state = to
	if from == parked {
		t.parked--
	}
	if to == parked {
		t.parked++
	}
	if to == ended {
		delete(t.bundles, b.Number)
	}
	if from.isHeld() != to.isHeld() {
		t.onChange(b.Number)
	}
}

func (s state) isHeld() bool { return s == active || s == draining }
