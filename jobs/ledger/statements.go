package ledger

import (
	"cmp"

	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// AddRuling adds a ruling by the job's submitter, and returns true if it is now the one that counts for a
// unit of this shard. What it says of other shards' units is not looked at, nor a ruling about another job.
func (l *Ledger) AddRuling(id jobs.Digest, r *record.Ruling) bool {
	if r.Job != l.terms.Job {
		return false
	}
	changed := false
	for _, u := range r.Units {
		changed = l.rule(u.Unit, ruling{sequence: r.Sequence, id: id, outcome: u.Outcome}) || changed
	}
	return changed
}

func (l *Ledger) rule(unit uint64, r ruling) bool {
	i, ok := l.terms.index(unit)
	if old, ruled := l.rulings[unit]; !ok || (ruled && !old.less(r)) {
		return false
	}
	entries := l.load(i).of(unit)
	l.count(i, entries, unit, -1)
	l.rulings[unit] = r
	l.count(i, entries, unit, +1)
	return true
}

// less orders rulings on one unit: the highest counts.
func (r ruling) less(s ruling) bool {
	return cmp.Or(cmp.Compare(r.sequence, s.sequence), r.id.Compare(s.id)) < 0
}

// Cancel ends the job, for good.
func (l *Ledger) Cancel() { l.cancelled = true }

// Seal notes that the submitter has the results.
func (l *Ledger) Seal() { l.sealed = true }

// Revoke takes away whatever an author said and will say. To revoke the job's submitter ends the job.
func (l *Ledger) Revoke(id jobs.AgentID) {
	a := l.authors[id]
	switch {
	case a == nil: // it has said nothing yet
		l.authors[id] = &author{id: id, revoked: true}
	case !a.revoked:
		a.revoked = true
		l.recount()
	}
}
