package lease

import (
	"errors"
	"slices"
	"time"
)

// Reason is why leases are released. It decides what happens to their running units.
type Reason int

// The reasons. The table in Reason.rule describes each.
const (
	Revoked Reason = iota + 1
	Unconfirmed
	JobEnded
	OnHold
	RetryFirst
	TrialFailed
	OwnerReturned
	OwnerReturnedKeep
	KeptTooLong
	MemoryNeeded
	CoresNeeded
	Refused
	NoSlotSoon
	Displaced
	PauseEnded
	AgentFault
	Stalled
	Killed
	StorageUnavailable
	Upgrading
	Leaving
	lastReason = Leaving
)

// rule describes a Reason. Queued units always leave the queue; the next state decides about running units:
//
//	ended     they are cancelled, and the lease ends now
//	draining  they finish, and the lease ends when they are reported
//	parked    they stay frozen, and the lease ends now
type rule struct {
	next state
	text string
}

func (r Reason) rule() rule {
	return [lastReason + 1]rule{
		Revoked:            {ended, "the steward revoked the lease"},
		Unconfirmed:        {ended, "no steward confirmed the lease after the machine resumed"},
		JobEnded:           {ended, "the job has ended"},
		OnHold:             {draining, "the job is on hold"},
		RetryFirst:         {draining, "the bundle's failed units should be retried first"},
		TrialFailed:        {ended, "a unit failed on trial, and another agent should try it"},
		OwnerReturned:      {ended, "the machine is needed for something else"},
		OwnerReturnedKeep:  {parked, "the machine is needed for something else; the frozen unit is kept"},
		KeptTooLong:        {ended, "the frozen unit may be kept no longer"},
		MemoryNeeded:       {ended, "the unit's memory is needed for something else"},
		CoresNeeded:        {ended, "the unit needs more cores than are offered"},
		Refused:            {ended, "this machine refuses the job"},
		NoSlotSoon:         {draining, "no slot will be free soon"},
		Displaced:          {ended, "another job needs the slot of this copy"},
		PauseEnded:         {ended, "the unit that was paused for this one needs its slot back"},
		AgentFault:         {ended, "this agent failed to run the job"},
		Stalled:            {ended, "the unit uses no CPU time here"},
		Killed:             {ended, "the system killed the unit's executor"},
		StorageUnavailable: {ended, "this agent cannot store results"},
		Upgrading:          {draining, "the agent is about to be upgraded"},
		Leaving:            {ended, "the agent is leaving the grid"},
	}[r]
}

// String describes the reason, for logs.
func (r Reason) String() string { return r.rule().text }

// Scope names a set of a table's bundles.
type Scope int

// The scopes.
const (
	Listed  Scope = iota // the bundles in Selector.Bundles
	All                  // parked bundles too
	Leased               // all but parked bundles
	Queued               // bundles with a queued unit
	Waiting              // bundles with no unit in a slot
)

// Selector selects the bundles to release. It never selects a bundle whose units have all finished, because that lease
// protects the results until they are reported.
type Selector struct {
	Scope   Scope
	Bundles []uint64
}

// Bundles selects bundles by their numbers.
func Bundles(numbers ...uint64) Selector { return Selector{Bundles: numbers} }

// In selects the bundles of a scope.
func In(scope Scope) Selector { return Selector{Scope: scope} }

// Release ends leases before all their units have run. It is the only way to do so. It returns the number of bundles that it
// changed, so repeating a call returns zero.
func (t *Table) Release(selector Selector, reason Reason, now time.Time) (released int) {
	rule := reason.rule()
	for _, b := range t.selected(selector) {
		if b.Complete() || b.state == rule.next || b.state == parked && rule.next == draining {
			continue
		}
		if rule.next == parked {
			b.parkedAt = now
		}
		t.setState(b, rule.next)
		released++
	}
	if released == 0 {
		return 0
	}
	for _, r := range t.runs {
		t.Reclaim(r)
		if r.Current().Bundle.Ended() {
			r.Cancel(errors.New(rule.text))
		}
	}
	t.dequeue(func(u Unit) bool { return u.Bundle.state != active })
	return released
}

func (t *Table) selected(selector Selector) (bundles []*Bundle) {
	switch selector.Scope {
	case Listed:
		for _, number := range selector.Bundles {
			if b := t.bundles[number]; b != nil {
				bundles = append(bundles, b)
			}
		}
	case Queued:
		for _, u := range t.queue {
			bundles = append(bundles, u.Bundle)
		}
	case All, Leased, Waiting:
		for _, b := range t.bundles {
			if selector.Scope == Leased && b.state == parked || selector.Scope == Waiting && t.inSlot(b) {
				continue
			}
			bundles = append(bundles, b)
		}
	}
	return bundles
}

func (t *Table) inSlot(b *Bundle) bool {
	return slices.ContainsFunc(t.runs, func(r *Run) bool { return r.Current().Bundle == b })
}
