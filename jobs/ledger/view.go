package ledger

import (
	"math"
	"math/bits"
	"slices"
	"time"

	"idlegrid/jobs"
)

// Unit is what a ledger shows of one unit. Sealed and dead units keep what was known of them before.
type Unit struct {
	Status   Status
	Bundle   uint64
	Outcome  jobs.Digest  // the accepted one; of a unit that fails, what its last failure wrote; may be zero
	Failure  jobs.Failure // the last one, of a unit without an accepted outcome; its text is in the report
	Differs  bool         // accepted, and there are other outcomes as well
	Ruled    bool         // accepted by a ruling
	Stopped  bool         // a person has ended it; Failure is StoppedFailure, or an earlier one if it was not running
	Attempts uint32       // attempts that anything was reported of
	From     ReportRef    // where Outcome and Failure come from; zero if there is neither
}

// ReportRef names a report and what it says in passing about a unit.
type ReportRef struct {
	ID       jobs.Digest
	Author   jobs.AgentID
	Pack     jobs.Blob
	Runtime  string
	Platform string
	Times    jobs.Times // of the run, but its CPU time includes that before the checkpoint from which it went on
	Attempt  uint32
}

// Counts are the units of a shard by status, and what they cost. The first five add up to its units, Differs
// is a part of Accepted, and QuietExits and Stopped are parts of Failed.
type Counts struct {
	Open, Accepted, Failed, Sealed, Dead uint64
	Differs                              uint64
	QuietExits                           uint64        // by the unit's last failure; see QuietExitText
	Stopped                              uint64        // see StoppedFailure
	UsefulCPU                            time.Duration // of the accepted outcomes, as Account has it
	CPU                                  time.Duration // of all reports
}

// Units returns the shard's units.
func (l *Ledger) Units() (first, n uint64) { return l.terms.First, l.terms.Units }

// live reports whether anything of the shard may still be open.
func (l *Ledger) live(now time.Time) bool { return l.whole(now) == 0 }

// whole returns the status that all units have together: Sealed, Dead, or zero if they have none.
func (l *Ledger) whole(now time.Time) Status {
	submitter := l.authors[l.terms.Submitter]
	switch {
	case l.cancelled, l.terms.Expired(now), submitter != nil && submitter.revoked:
		return Dead
	case l.sealed:
		return Sealed
	}
	return 0
}

// RuledOutcome returns the outcome that a ruling names for a unit, even if no report has it. It is zero without a ruling.
func (l *Ledger) RuledOutcome(unit uint64) jobs.Digest { return l.rulings[unit].outcome }

// Unit returns what is known of a unit; of one that the shard does not have, the zero Unit.
func (l *Ledger) Unit(unit uint64, now time.Time) Unit {
	i, ok := l.terms.index(unit)
	if !ok {
		return Unit{}
	}
	v := l.judge(l.load(i).of(unit), unit)
	u := Unit{
		Status: v.status, Bundle: l.terms.First/uint64(l.terms.Bundle) + i,
		Differs: v.differs, Ruled: v.ruled, Attempts: v.attempts,
	}
	if v.from != nil {
		u.Outcome, u.From, u.Failure.Kind, u.Stopped = v.from.outcome, l.ref(v.from), v.from.failure, v.stopped
	}
	if s := l.whole(now); s != 0 {
		u.Status = s
	}
	return u
}

func (l *Ledger) ref(e *entry) ReportRef {
	r, times, pack := e.report, e.times, e.report.pack
	if !e.isRun() {
		pack = jobs.Blob{} // It has only the report's other units.
	}
	times.CPU += l.lineages[e.end()].Before()
	return ReportRef{
		ID: r.id, Author: r.author.id, Pack: pack, Runtime: r.platform.Value().runtime, Platform: r.platform.Value().system,
		Times: times, Attempt: e.attempt,
	}
}

// Counts counts the units without walking over them.
func (l *Ledger) Counts(now time.Time) Counts {
	c := Counts{UsefulCPU: duration(l.tally.usefulCPU), CPU: duration(l.tally.cpu)}
	switch l.whole(now) {
	case Dead:
		c.Dead = l.terms.Units
	case Sealed:
		c.Sealed = l.terms.Units
	default:
		c.Open, c.Accepted, c.Failed = l.tally.units[Open], l.tally.units[Accepted], l.tally.units[Failed]
		c.Differs, c.QuietExits, c.Stopped = l.tally.differs, l.tally.quiet, l.tally.stopped
	}
	return c
}

func duration(micros uint64) time.Duration {
	if micros > math.MaxInt64/uint64(time.Microsecond) {
		return math.MaxInt64
	}
	return time.Duration(micros) * time.Microsecond
}

// NextOpen returns the number of the first bundle with open units at or after bundle from, without going
// over the units: a whole shard is 256 words.
func (l *Ledger) NextOpen(from uint64, now time.Time) (bundle uint64, ok bool) {
	base := l.terms.First / uint64(l.terms.Bundle)
	i := max(from, base) - base
	if !l.live(now) || i >= l.terms.bundles() {
		return 0, false
	}
	word := l.openBits[i/wordBits] >> (i % wordBits) << (i % wordBits)
	for w := i / wordBits; ; word = l.openBits[w] {
		if word != 0 {
			return base + w*wordBits + uint64(bits.TrailingZeros64(word)), true
		}
		if w++; w == uint64(len(l.openBits)) {
			return 0, false
		}
	}
}

// hasOpen reports whether the i-th bundle of the shard has open units.
func (l *Ledger) hasOpen(i uint64) bool { return l.openBits[i/wordBits]>>(i%wordBits)&1 == 1 }

// OpenUnits returns the open units of a bundle in ascending order.
func (l *Ledger) OpenUnits(bundle uint64, now time.Time) []uint64 {
	i, ok := l.terms.bundleIndex(bundle)
	if !ok || !l.live(now) || !l.hasOpen(i) {
		return nil
	}
	b := l.load(i)
	units := make([]uint64, 0, b.open)
	next, n := l.terms.bundleUnits(i)
	end := next + n
	for unit, e := range byUnit(b.entries) {
		for ; next < unit; next++ {
			units = append(units, next)
		}
		if l.judge(e, next).status == Open {
			units = append(units, next)
		}
		next++
	}
	for ; next < end; next++ {
		units = append(units, next)
	}
	return units
}

// Attempt returns the number for the next attempt of a bundle: the lowest that no failure of its open units
// has, so that another failure always counts as another attempt.
func (l *Ledger) Attempt(bundle uint64) uint32 {
	used := map[uint32]bool{}
	for e := range l.openFailures(bundle) {
		used[e.attempt] = true
	}
	next := uint32(0)
	for used[next] {
		next++
	}
	return next
}

// openFailures iterates over the failures of a bundle's open units.
func (l *Ledger) openFailures(bundle uint64) func(yield func(*entry) bool) {
	return func(yield func(*entry) bool) {
		i, ok := l.terms.bundleIndex(bundle)
		if !ok || !l.hasOpen(i) {
			return
		}
		for unit, run := range byUnit(l.load(i).entries) {
			if l.judge(run, unit).status != Open {
				continue
			}
			for j := range run {
				if e := &run[j]; e.failure != 0 && !e.report.author.revoked && !yield(e) {
					return
				}
			}
		}
	}
}

// Try is what one report says of a unit.
type Try struct {
	Outcome jobs.Digest  // of a failed unit, of what it wrote; may be zero
	Failure jobs.Failure // zero: the unit succeeded; its text is in the report
	From    ReportRef
}

// HadSuccess reports whether any report has a success of a unit, even one that is lost or whose author is revoked.
func (l *Ledger) HadSuccess(unit uint64) bool {
	i, ok := l.terms.index(unit)
	return ok && slices.ContainsFunc(l.load(i).of(unit), func(e entry) bool { return e.failure == 0 })
}

// Tries returns all that was reported of a unit, in the order of attempts. A stop without a run is included only if it is
// the unit's failure.
func (l *Ledger) Tries(unit uint64) []Try {
	i, ok := l.terms.index(unit)
	if !ok {
		return nil
	}
	var tries []Try
	entries := l.load(i).of(unit)
	shown := l.judge(entries, unit).from
	for k, e := range entries {
		if e.report.author.revoked || !e.isRun() && &entries[k] != shown {
			continue
		}
		tries = append(tries, Try{Outcome: e.outcome, Failure: jobs.Failure{Kind: e.failure}, From: l.ref(&e)})
	}
	return tries
}
