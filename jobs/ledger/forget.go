package ledger

import (
	"maps"
	"slices"

	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// Forget takes a report out again, as if it had never been added. It is for whoever bounds what an author may say.
func (l *Ledger) Forget(id jobs.Digest, r *record.Report) {
	if l.reports[id] == nil {
		return
	}
	units := l.unitsOf(r)
	for _, i := range units {
		l.load(i)
	}
	gone := l.reports[id]
	if gone == nil { // It could not be read.
		return
	}
	l.forgetUnits(gone, units)
	for _, b := range r.Bundles {
		for _, u := range b.Units {
			delete(l.lineages, end{gone, u.Unit, b.Attempt})
		}
	}
	if !gone.author.revoked {
		gone.hour.CPU[LostCPU] -= gone.lost
		gone.hour.CPU[OverheadCPU] -= gone.overhead
		gone.hour.Awake -= gone.awake
	}
	l.removeReport(gone)
}

// removeReport undoes addReport, except for the tally.
func (l *Ledger) removeReport(gone *report) {
	delete(l.reports, gone.id)
	for k := range l.pages {
		p := &l.pages[k]
		p.reports = slices.DeleteFunc(p.reports, func(r *report) bool { return r == gone })
	}
	l.removeFromHistory(gone)
}

// unitsOf returns the units that a report speaks of, each with which of the shard's bundles holds it.
func (l *Ledger) unitsOf(r *record.Report) map[uint64]uint64 {
	units := map[uint64]uint64{}
	for _, b := range r.Bundles {
		for _, u := range b.Units {
			units[u.Unit], _ = l.terms.index(u.Unit) // it was there when the report was added
		}
	}
	for _, run := range r.LostRuns {
		units[run.Unit], _ = l.terms.index(run.Unit)
	}
	return units
}

// forgetUnits takes out what a report says of units. It goes through each bundle once: one may have thousands of units.
func (l *Ledger) forgetUnits(gone *report, units map[uint64]uint64) {
	bundles := map[uint64]bool{}
	for unit, i := range units {
		l.count(i, l.bundle(i).of(unit), unit, -1)
		bundles[i] = true
	}
	for i := range bundles {
		l.removeEntries(l.bundle(i), gone)
	}
	for unit, i := range units {
		l.lost[unit] = slices.DeleteFunc(l.lost[unit], func(r lostRun) bool { return r.report == gone })
		if len(l.lost[unit]) == 0 {
			delete(l.lost, unit)
		}
		l.count(i, l.bundle(i).of(unit), unit, +1)
	}
}

func (l *Ledger) removeEntries(b *bundle, gone *report) {
	l.loaded -= len(b.entries)
	b.entries = slices.DeleteFunc(b.entries, func(e entry) bool { return e.report == gone })
	l.loaded += len(b.entries)
}

// ForgetRuling takes a ruling out again. Those that it overruled are to be added once more.
func (l *Ledger) ForgetRuling(id jobs.Digest, r *record.Ruling) {
	for _, u := range r.Units {
		if l.rulings[u.Unit].id != id {
			continue
		}
		i, _ := l.terms.index(u.Unit)
		entries := l.load(i).of(u.Unit)
		l.count(i, entries, u.Unit, -1)
		delete(l.rulings, u.Unit)
		l.count(i, entries, u.Unit, +1)
	}
}

// SetUnavailable replaces the set of reports whose packs are lost. Their successes do not count, so their units are open
// until another report has them. Their failures and CPU time still count. The set is the caller's own observation and not a
// record.
func (l *Ledger) SetUnavailable(reports map[jobs.Digest]bool) {
	if maps.Equal(l.unavailable, reports) {
		return
	}
	l.unavailable = maps.Clone(reports)
	for id, r := range l.reports {
		r.unavailable = reports[id]
	}
	l.recount()
}
