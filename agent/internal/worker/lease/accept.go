package lease

import (
	"slices"
	"time"

	"idlegrid/agent/peer/steward"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// MaxHeld bounds the bundles of one table. It is well below the number at which a steward rejects an exchange.
	MaxHeld = 2 * steward.MaxLease
	// maxQueued bounds the queue, whatever a steward sends. The last bundle may exceed it.
	maxQueued = 1 << 16
)

// InShard reports whether a run of bundles is valid for the table's shard.
func (t *Table) InShard(r *gridv1.Run) bool {
	first, count := t.manifest.ShardRange(t.shard)
	return r.GetFirst() >= first && r.GetFirst()-first <= count && uint64(r.GetCount()) <= count-(r.GetFirst()-first) &&
		r.GetAttempt() <= record.MaxAttempt
}

// Accept queues the units of newly granted leases and returns their bundles. The steward is not trusted: Accept ignores
// runs outside the shard, bundles that it already has, and everything beyond its limits.
func (t *Table) Accept(granted []*gridv1.Run, now time.Time) (accepted []*Bundle) {
	for _, r := range granted {
		if !t.InShard(r) {
			continue
		}
		for i := uint64(0); i < uint64(r.GetCount()) && len(t.bundles) < MaxHeld && len(t.queue) < maxQueued; i++ {
			if b := t.acceptBundle(r.GetFirst()+i, r, now); b != nil {
				accepted = append(accepted, b)
			}
		}
	}
	return accepted
}

func (t *Table) acceptBundle(number uint64, r *gridv1.Run, now time.Time) *Bundle {
	if t.Has(number) {
		return nil
	}
	first, count := t.manifest.BundleUnits(number)
	units := selectUnits(first, count, r.GetUnits())
	if len(units) == 0 {
		return nil
	}
	b := &Bundle{Number: number, Attempt: r.GetAttempt(), Trial: r.GetTrial(), unfinished: len(units), isNew: true, leasedAt: now}
	t.bundles[number] = b
	for _, unit := range units {
		t.queue = append(t.queue, Unit{b, unit})
	}
	return b
}

// selectUnits returns the named units of a bundle, or all of them if none is named. It skips names that are out of order or
// outside the bundle.
func selectUnits(first, count uint64, named []uint64) (units []uint64) {
	if len(named) == 0 {
		units = make([]uint64, count)
		for i := range units {
			units[i] = first + uint64(i)
		}
		return units
	}
	next := first
	for _, unit := range named {
		if unit >= next && unit < first+count {
			units = append(units, unit)
			next = unit + 1
		}
	}
	return units
}

// SkipClosed removes the queued units of just accepted bundles that the agent's own ledger shows as closed. Reporting them
// again would only use up the agent's allowance of reports. openUnits returns a bundle's open units in ascending order.
func (t *Table) SkipClosed(accepted []*Bundle, openUnits func(bundle uint64) []uint64) {
	open := make(map[*Bundle][]uint64, len(accepted))
	for _, b := range accepted {
		open[b] = openUnits(b.Number)
	}
	t.dequeue(func(u Unit) bool {
		units, isNew := open[u.Bundle]
		_, isOpen := slices.BinarySearch(units, u.Number)
		return isNew && !isOpen
	})
}

// SetCopies records which bundles are copies, and which are backstops. It must follow each call of Accept. A unit that resumes
// after being parked never counts as a copy.
func (t *Table) SetCopies(copies []*gridv1.Run, backstops []uint64) {
	listed := lists.Set(Numbers(copies))
	backstops = backstops[:min(len(backstops), steward.MaxLease)]
	for number, b := range t.bundles {
		b.isCopy = listed[number] && b.state == active
		b.isBackstop.Store(slices.Contains(backstops, number))
		if b.isNew {
			b.isNew, b.grantedAsCopy = false, b.isCopy
		}
	}
}

// Numbers returns the first MaxHeld bundle numbers of some runs.
func Numbers(runs []*gridv1.Run) (numbers []uint64) {
	for _, r := range runs {
		for i := uint64(0); i < uint64(r.GetCount()) && len(numbers) < MaxHeld; i++ {
			numbers = append(numbers, r.GetFirst()+i)
		}
	}
	return numbers
}

// dequeue abandons the queued units that match.
func (t *Table) dequeue(matches func(Unit) bool) {
	t.queue = slices.DeleteFunc(t.queue, func(u Unit) bool {
		if !matches(u) {
			return false
		}
		t.abandon(u)
		return true
	})
}
