package ledger

import (
	"fmt"
	"slices"

	"idlegrid/jobs"
)

// Status is what a unit has come to. The zero value is that of a unit which the shard does not have.
type Status uint8

// The statuses; the package comment says when each holds.
const (
	Open Status = iota + 1
	Accepted
	Failed
	Sealed
	Dead
)

// String returns the word shown to people and written into units.json.
func (s Status) String() string {
	names := [...]string{"none", "open", "accepted", "failed", "sealed", "dead"}
	if int(s) >= len(names) {
		return fmt.Sprintf("status %d", uint8(s))
	}
	return names[s]
}

// verdict is what the records say of one unit, apart from what ends the whole job.
type verdict struct {
	status   Status // Open, Accepted or Failed
	from     *entry // of an accepted unit its outcome, else its last failure, if any
	differs  bool
	ruled    bool
	stopped  bool
	attempts uint32
}

// judge returns the verdict on a unit from its sorted entries.
func (l *Ledger) judge(entries []entry, unit uint64) verdict {
	v := verdict{status: Open}
	if len(entries) == 0 { // of most units this is asked once, just before their only report is added
		return v
	}
	failures := v.look(entries)
	if r, ok := l.rulings[unit]; ok {
		v.from = firstWith(entries, r.outcome)
		v.ruled = v.from != nil
	}
	if !v.ruled {
		v.from = firstSuccess(entries)
	}
	if v.from != nil {
		v.status = Accepted
	} else {
		v.from = lastFailure(entries)
		if final := l.terms.finalFailure(entries); final != nil {
			v.status, v.from = Failed, final
		} else if failures > l.terms.Retries {
			v.status = Failed
		}
		v.noteStops(entries)
	}
	v.differs = v.differs && v.status == Accepted
	return v
}

// look sets attempts and whether there are different outcomes, and returns in how many attempts there were
// failures. Entries come in the order of their attempts, so that it need remember no more than the last.
func (v *verdict) look(entries []entry) (failures uint32) {
	var first, seen, failed *entry
	for i := range entries {
		e := &entries[i]
		if e.report.author.revoked {
			continue
		}
		if e.isRun() && (seen == nil || seen.attempt != e.attempt) {
			v.attempts++
			seen = e
		}
		switch {
		case e.failure != 0:
			if failed == nil || failed.attempt != e.attempt {
				failures++
			}
			failed = e
		case first == nil:
			first = e
		default:
			v.differs = v.differs || first.outcome != e.outcome
		}
	}
	return failures
}

// finalFailure returns a failure after which the unit gets no retries, or nil.
func (t *Terms) finalFailure(entries []entry) *entry {
	for i := 0; t.TimeoutIsFinal && i < len(entries); i++ {
		if e := &entries[i]; e.failure == jobs.FailureTimeout && !e.report.author.revoked {
			return e
		}
	}
	return nil
}

// success reports whether the entry is one, by an author who is not revoked, and its outcome is not lost.
func (e *entry) success() bool {
	return e.failure == 0 && !e.report.author.revoked && !e.report.unavailable
}

func firstSuccess(entries []entry) *entry {
	for i := range entries {
		if entries[i].success() {
			return &entries[i]
		}
	}
	return nil
}

func firstWith(entries []entry, outcome jobs.Digest) *entry {
	for i := range entries {
		if entries[i].success() && entries[i].outcome == outcome {
			return &entries[i]
		}
	}
	return nil
}

func lastFailure(entries []entry) *entry {
	for i := range slices.Backward(entries) {
		if entries[i].failure != 0 && !entries[i].report.author.revoked {
			return &entries[i]
		}
	}
	return nil
}
