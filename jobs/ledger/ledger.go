package ledger

import (
	"cmp"
	"iter"
	"slices"
	"time"
	"unique"

	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/record"
)

// Ledger is what is known of a shard. Make one with New. It is not safe for concurrent use.
type Ledger struct {
	terms       Terms
	reports     map[jobs.Digest]*report
	authors     map[jobs.AgentID]*author
	rulings     map[uint64]ruling
	pages       []page
	pageBundles uint64   // bundles per page
	openBits    []uint64 // a bit for each bundle that has open units
	tally       tally
	hours       map[uint32]*HourSpend  // a part of the tally
	lost        map[uint64][]lostRun   // by unit, sorted; few have any
	lineages    map[end]record.Lineage // of entries that did not begin their unit; few did not
	histories   map[*author]*history
	cancelled   bool
	sealed      bool

	unavailable map[jobs.Digest]bool             // reports, see SetUnavailable
	read        func(jobs.Digest) *record.Report // set once entries were unloaded
	idleTicks   int
	loaded      int // entries in memory
}

// bundle holds the entries of a bundle's units, sorted by compare: those of one unit lie together. A sorted
// slice instead of a map of units keeps a ledger of a million units small.
type bundle struct {
	entries []entry
	open    uint64 // how many of its units are open as far as records go
}

// entry is what one report says of one unit.
type entry struct {
	unit    uint64
	report  *report
	times   jobs.Times
	outcome jobs.Digest
	attempt uint32
	failure jobs.FailureKind // zero: the unit succeeded
	quiet   bool             // the failure is a quiet exit
	stopped bool             // the failure is StoppedFailure
}

// report is what all entries of one report share.
type report struct {
	id       jobs.Digest
	author   *author
	platform unique.Handle[platform]
	pack     jobs.Blob
	hour     *HourSpend // when it was signed
	lost     uint64     // microseconds
	overhead uint64
	awake    uint64
	said     Said
	results  results

	longestSuccess time.Duration
	unavailable    bool // its pack is lost
}

type author struct {
	id      jobs.AgentID
	revoked bool
}

// platform is the runtime and system on which a report's units ran. Most reports have the same one.
type platform struct {
	runtime, system string
}

type ruling struct {
	sequence uint64
	id       jobs.Digest
	outcome  jobs.Digest
}

// tally counts units by what records say of them. It changes with each unit that changes, so that nobody has
// to walk over all units to show a job's progress.
type tally struct {
	units     [Failed + 1]uint64
	differs   uint64
	quiet     uint64
	stopped   uint64
	usefulCPU uint64 // microseconds: in nanoseconds false reports could make it overflow
	cpu       uint64
}

// New returns the ledger of a shard of which nothing is known yet: all its units are open.
func New(terms Terms) *Ledger {
	terms.Bundle = max(terms.Bundle, 1)
	l := &Ledger{
		terms:     terms,
		reports:   map[jobs.Digest]*report{},
		authors:   map[jobs.AgentID]*author{},
		rulings:   map[uint64]ruling{},
		hours:     map[uint32]*HourSpend{},
		lost:      map[uint64][]lostRun{},
		lineages:  map[end]record.Lineage{},
		histories: map[*author]*history{},
		openBits:  make([]uint64, (terms.bundles()+wordBits-1)/wordBits),
	}
	l.makePages(max(1, pageUnits/uint64(terms.Bundle)))
	l.recount()
	return l
}

// wordBits is the number of bits in a word of Ledger.openBits.
const wordBits = 64

// Terms returns what the ledger was made with.
func (l *Ledger) Terms() Terms { return l.terms }

// AddReport adds a report from record.DecodeReport, and returns true if it is new. A report of another shard, or about units that
// do not exist, is an error of kind jobs.Invalid and changes nothing.
func (l *Ledger) AddReport(id jobs.Digest, r *record.Report) (bool, error) {
	entries, err := l.entriesOf(r)
	if err != nil {
		return false, err
	}
	lost, err := l.lostOf(r)
	if err != nil {
		return false, err
	}
	by := l.author(r.Author)
	if l.reports[id] != nil {
		return false, nil
	}
	added := l.addReport(report{
		id: id, author: by, platform: unique.Make(platform{r.Runtime, r.Platform}), pack: r.Pack, hour: l.hour(r.Hour),
		lost: micros(r.Lost), overhead: micros(r.Overhead), awake: micros(r.Awake),
		said: saidIn(r), results: resultsOf(entries, r.Hour, r.Counter), longestSuccess: longestSuccessIn(r),
	})
	l.addLineages(added, r)
	l.insert(added, entries)
	l.lose(added, lost)
	return true, nil
}

// entriesOf checks a report against the shard and takes it apart.
func (l *Ledger) entriesOf(r *record.Report) ([]entry, error) {
	if r.Job != l.terms.Job || r.Shard != l.terms.Shard {
		return nil, jobs.Errorf(jobs.Invalid, "report about shard %d of job %s, expected shard %d of job %s",
			r.Shard, r.Job.Short(), l.terms.Shard, l.terms.Job.Short())
	}
	n := 0
	for i := range r.Bundles {
		n += len(r.Bundles[i].Units)
	}
	entries := make([]entry, 0, n)
	for i := range r.Bundles {
		b := &r.Bundles[i]
		want, known := l.terms.bundleIndex(b.Bundle)
		for j := range b.Units {
			u := &b.Units[j]
			if got, ok := l.terms.index(u.Unit); !ok || !known || got != want {
				return nil, jobs.Errorf(jobs.Invalid, "report about unit %d in bundle %d, which shard %d of job %s does not have",
					u.Unit, b.Bundle, r.Shard, r.Job.Short())
			}
			entries = append(entries, entry{
				unit: u.Unit, attempt: b.Attempt, outcome: u.Outcome, times: u.Times, failure: u.Failure.Kind,
				quiet: reportsQuietExit(u), stopped: IsStopped(u.Failure),
			})
		}
	}
	return entries, nil
}

// addLineages notes from where the units of a new report went on.
func (l *Ledger) addLineages(added *report, r *record.Report) {
	for _, b := range r.Bundles {
		for i := range b.Units {
			if u := &b.Units[i]; len(u.Lineage) > 0 {
				l.lineages[end{added, u.Unit, b.Attempt}] = u.Lineage
			}
		}
	}
}

// lostOf checks the runs without a result of a report against the shard.
func (l *Ledger) lostOf(r *record.Report) (map[uint64][]lostRun, error) {
	if len(r.LostRuns) == 0 {
		return nil, nil
	}
	runs := map[uint64][]lostRun{}
	for _, run := range r.LostRuns {
		if _, ok := l.terms.index(run.Unit); !ok {
			return nil, jobs.Errorf(jobs.Invalid, "report about a run of unit %d, which shard %d of job %s does not have",
				run.Unit, r.Shard, r.Job.Short())
		}
		runs[run.Unit] = append(runs[run.Unit], lostRun{
			attempt: run.Attempt, kept: micros(run.Kept), cpu: micros(run.CPU), lineage: run.Lineage,
		})
	}
	return runs, nil
}

// author returns the author with an ID, and creates it if necessary.
func (l *Ledger) author(id jobs.AgentID) *author {
	if l.authors[id] == nil {
		l.authors[id] = &author{id: id}
	}
	return l.authors[id]
}

// addReport takes over a new report.
func (l *Ledger) addReport(r report) *report {
	r.unavailable = l.unavailable[r.id]
	r.results.verdicts = verdicts{}
	l.reports[r.id] = &r
	l.addToHistory(&r)
	r.account()
	return &r
}

// insert takes over the entries of a new report.
func (l *Ledger) insert(r *report, entries []entry) {
	for i := range entries {
		entries[i].report = r
	}
	slices.SortFunc(entries, compare)
	for i := range l.byBundle(entries) { // first, because a page that lists the report would be loaded with all of it
		l.load(i)
	}
	for i, add := range l.byBundle(entries) {
		if p := l.pageOf(i); len(p.reports) == 0 || p.reports[len(p.reports)-1] != r {
			p.reports = append(p.reports, r)
		}
		l.insertInto(i, add)
	}
}

// byBundle iterates over sorted entries, those of one bundle at a time.
func (l *Ledger) byBundle(all []entry) iter.Seq2[uint64, []entry] {
	return lists.Groups(all, func(e *entry) uint64 {
		i, _ := l.terms.index(e.unit) // entriesOf has checked that the unit belongs to the shard.
		return i
	})
}

// byUnit iterates over sorted entries, those of one unit at a time.
func byUnit(entries []entry) iter.Seq2[uint64, []entry] {
	return lists.Groups(entries, func(e *entry) uint64 { return e.unit })
}

// insertInto adds sorted entries to a bundle and counts anew the units that they are about.
func (l *Ledger) insertInto(i uint64, add []entry) {
	b := l.bundle(i)
	for unit := range byUnit(add) {
		l.count(i, b.of(unit), unit, -1)
	}
	last := len(b.entries)
	b.entries = append(b.entries, add...)
	if last > 0 && compare(b.entries[last-1], add[0]) > 0 {
		slices.SortFunc(b.entries, compare)
	}
	if l.trim(b, add); len(b.entries) < last+len(add) {
		l.pageOf(i).trimmed = true
	}
	l.loaded += len(b.entries) - last
	for unit := range byUnit(add) {
		l.count(i, b.of(unit), unit, +1)
	}
}

// trim leaves of what an author says of units that a new report of its speaks of what counts. It goes through the bundle
// once, which may have thousands of units.
func (l *Ledger) trim(b *bundle, added []entry) {
	if len(b.entries) <= l.terms.most() {
		return
	}
	by := added[0].report.author
	lasts := map[uint64]place{} // of units of which the author says too much
	for unit := range byUnit(added) {
		all := b.of(unit)
		if len(all) <= l.terms.most() {
			continue
		}
		var said []place
		for i := range all {
			if all[i].report.author == by {
				said = append(said, place{all[i].report.id, all[i].attempt})
			}
		}
		if last, tooMany := l.terms.last(said); tooMany {
			lasts[unit] = last
		}
	}
	if len(lasts) == 0 {
		return
	}
	b.entries = slices.DeleteFunc(b.entries, func(e entry) bool {
		if e.report.author != by {
			return false
		}
		last, tooMany := lasts[e.unit]
		gone := tooMany && place{e.report.id, e.attempt}.compare(last) > 0
		if gone {
			delete(l.lineages, e.end())
		}
		return gone
	})
}

// compare orders entries by (unit, attempt, author, report), which no two entries share: a report names a unit
// once in an attempt.
func compare(a, b entry) int {
	if c := cmp.Compare(a.unit, b.unit); c != 0 {
		return c
	}
	if c := cmp.Compare(a.attempt, b.attempt); c != 0 {
		return c
	}
	if c := a.report.author.id.Compare(b.report.author.id); c != 0 {
		return c
	}
	return a.report.id.Compare(b.report.id)
}

// of returns the entries of a unit.
func (b *bundle) of(unit uint64) []entry {
	byUnit := func(e entry, unit uint64) int { return cmp.Compare(e.unit, unit) }
	from, found := slices.BinarySearchFunc(b.entries, unit, byUnit)
	if !found {
		return nil
	}
	to := from + 1
	for to < len(b.entries) && b.entries[to].unit == unit {
		to++
	}
	return b.entries[from:to]
}

// count adds a unit to the tally, or takes it out: by is 1 or -1.
func (l *Ledger) count(i uint64, entries []entry, unit uint64, by int) {
	v := l.judge(entries, unit)
	n := uint64(by) // of unsigned numbers adding the complement of 1 is taking 1 away
	l.tally.units[v.status] += n
	if v.differs {
		l.tally.differs += n
	}
	if v.status == Failed && v.stopped {
		l.tally.stopped += n
	} else if v.status == Failed && v.from.quiet {
		l.tally.quiet += n
	}
	for i := range entries {
		l.tally.cpu += n * micros(entries[i].times.CPU)
	}
	l.account(entries, unit, &v, n)
	countFailures(entries, &v, n)
	if v.status == Open {
		l.setOpen(i, l.bundle(i).open+n)
	}
}

func (l *Ledger) setOpen(i, n uint64) {
	l.bundle(i).open = n
	if bit := uint64(1) << (i % wordBits); n > 0 {
		l.openBits[i/wordBits] |= bit
	} else {
		l.openBits[i/wordBits] &^= bit
	}
}

// recount makes the tally from nothing, after something that may concern any unit.
func (l *Ledger) recount() {
	l.tally = tally{}
	l.tally.units[Open] = l.terms.Units
	for _, h := range l.hours {
		h.Spend = Spend{}
	}
	for _, r := range l.reports {
		r.account()
		r.results.verdicts = verdicts{}
	}
	for unit := range l.lost { // as if nothing else were known of them
		l.account(nil, unit, &verdict{status: Open}, 1)
	}
	for k := range l.pages {
		p := &l.pages[k]
		wasPartial := p.partial
		if wasPartial && !l.reload(p) {
			l.recount()
			return
		}
		for i := p.first; i < p.end; i++ {
			_, n := l.terms.bundleUnits(i)
			l.setOpen(i, n)
			for unit, e := range byUnit(l.bundle(i).entries) {
				l.count(i, nil, unit, -1)
				l.count(i, e, unit, +1)
			}
		}
		if wasPartial {
			l.unloadFinished(p)
		}
	}
}

func micros(d time.Duration) uint64 { return uint64(d / time.Microsecond) }
