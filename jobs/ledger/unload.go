package ledger

import (
	"maps"
	"slices"

	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// pageUnits is about how many units are loaded together. A larger page takes more memory, and a smaller one reads the same
// reports more often.
const pageUnits = 16384

// page is a range of bundles. Their entries, which are nearly all of a ledger's memory, can be freed and read again from the
// reports.
type page struct {
	first, end uint64    // of the shard's bundles
	reports    []*report // that have entries here
	bundles    []bundle  // nil if all are unloaded
	partial    bool      // some are unloaded: all, or only bundles without open units
	trimmed    bool      // its reports have more entries than count, so it stays in memory
}

func (l *Ledger) makePages(pageBundles uint64) {
	l.pages, l.pageBundles = nil, pageBundles
	for first, all := uint64(0), l.terms.bundles(); first < all; first += pageBundles {
		end := min(first+pageBundles, all)
		l.pages = append(l.pages, page{first: first, end: end, bundles: make([]bundle, end-first)})
	}
}

func (l *Ledger) pageOf(i uint64) *page { return &l.pages[i/l.pageBundles] }

// bundle returns the shard's i-th bundle, which must be loaded.
func (l *Ledger) bundle(i uint64) *bundle { return &l.pageOf(i).bundles[i%l.pageBundles] }

// Loaded returns the number of entries in memory. An entry is one report's result of one unit, and takes 80 bytes.
func (l *Ledger) Loaded() int { return l.loaded }

// Unload frees the ledger's entries, and returns how many it has freed. The ledger's answers do not change. Counts, Account, Said,
// History and NextOpen work without the entries. A method that needs some first calls read for each report on the units near
// them. If read returns nil, the ledger continues without that report.
func (l *Ledger) Unload(read func(id jobs.Digest) *record.Report) (entries int) {
	before := l.loaded
	l.read = read
	for k := range l.pages {
		if p := &l.pages[k]; !p.trimmed {
			l.unloadPage(p)
		}
	}
	return before - l.loaded
}

// UnloadFinished is Unload for only the bundles without open units, which seldom get another report.
func (l *Ledger) UnloadFinished(read func(id jobs.Digest) *record.Report) {
	l.read = read
	for k := range l.pages {
		l.unloadFinished(&l.pages[k])
	}
}

func (l *Ledger) unloadFinished(p *page) {
	if p.trimmed {
		return
	}
	anyOpen := false
	for k := range p.bundles {
		if b := &p.bundles[k]; b.open > 0 {
			anyOpen = true
		} else {
			l.loaded -= len(b.entries)
			b.entries, p.partial = nil, true
		}
	}
	if !anyOpen {
		l.unloadPage(p)
	}
}

func (l *Ledger) unloadPage(p *page) {
	for _, b := range p.bundles {
		l.loaded -= len(b.entries)
	}
	p.bundles, p.partial = nil, true
}

// Tick returns for how many calls of Tick in a row no method has needed the entries that Unload frees.
func (l *Ledger) Tick() int {
	l.idleTicks++
	return l.idleTicks - 1
}

// load returns the shard's i-th bundle with its entries. A method must load all bundles that it needs before it changes any.
func (l *Ledger) load(i uint64) *bundle {
	l.idleTicks = 0
	for p := l.pageOf(i); p.bundles == nil || p.partial && !l.hasOpen(i) && l.bundle(i).entries == nil; {
		if !l.reload(p) {
			l.recount()
		}
	}
	return l.bundle(i)
}

// reload reads all entries of a page. If a report cannot be read, it drops that report and returns false: the caller must recount.
func (l *Ledger) reload(p *page) bool {
	bundles := make([]bundle, p.end-p.first)
	for _, r := range p.reports {
		entries, ok := l.readEntries(r)
		if !ok {
			l.dropUnreadable(r)
			return false
		}
		for _, e := range entries {
			if i, _ := l.terms.index(e.unit); i >= p.first && i < p.end {
				e.report = r
				bundles[i-p.first].entries = append(bundles[i-p.first].entries, e)
			}
		}
	}
	for k, b := range p.bundles {
		if b.entries != nil { // They may have been trimmed.
			bundles[k].entries = b.entries
		}
	}
	l.unloadPage(p)
	p.bundles, p.partial = bundles, false
	for k := range bundles {
		b := &bundles[k]
		slices.SortFunc(b.entries, compare)
		l.loaded += len(b.entries)
		_, b.open = l.terms.bundleUnits(p.first + uint64(k))
		for unit, e := range byUnit(b.entries) {
			if l.judge(e, unit).status != Open {
				b.open--
			}
		}
	}
	return true
}

func (l *Ledger) readEntries(r *report) ([]entry, bool) {
	stored := l.read(r.id)
	if stored == nil {
		return nil, false
	}
	entries, err := l.entriesOf(stored)
	return entries, err == nil
}

// dropUnreadable removes every trace of a report whose content is unknown, except from the tally.
func (l *Ledger) dropUnreadable(gone *report) {
	l.removeReport(gone)
	for _, p := range l.pages {
		for k := range p.bundles {
			l.removeEntries(&p.bundles[k], gone)
		}
	}
	for unit, runs := range l.lost {
		l.lost[unit] = slices.DeleteFunc(runs, func(r lostRun) bool { return r.report == gone })
	}
	maps.DeleteFunc(l.lineages, func(e end, _ record.Lineage) bool { return e.report == gone })
}
