package ledger

import (
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// Unload frees what the ledger holds for each unit, which is nearly all of its memory, and returns the number of entries
// freed. The ledger's answers do not change. Counts, Account, Said, History and NextOpen work without the entries. A method that needs
// them first calls read for each report. If read returns nil, the ledger continues without that report.
func (l *Ledger) Unload(read func(id jobs.Digest) *record.Report) (entries int) {
	for i := range l.bundles {
		entries += len(l.bundles[i].entries)
	}
	l.bundles, l.lost, l.lineages, l.read = nil, nil, nil, read
	return entries
}

// Tick returns for how many calls of Tick in a row no method has needed the entries that Unload frees.
func (l *Ledger) Tick() int {
	l.idleTicks++
	return l.idleTicks - 1
}

// load undoes Unload. Every exported method calls it before it uses bundles, lost or lineages.
func (l *Ledger) load() {
	l.idleTicks = 0
	if l.read == nil {
		return
	}
	loaded := New(l.terms)
	loaded.authors, loaded.rulings, loaded.unavailable = l.authors, l.rulings, l.unavailable
	loaded.cancelled, loaded.sealed = l.cancelled, l.sealed
	for id, known := range l.reports {
		if r := l.read(id); r != nil {
			_, _ = loaded.AddReport(id, r, known.author.owner) // it has passed the same checks before
		}
	}
	*l = *loaded
}
