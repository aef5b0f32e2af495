package ledger

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// History summarises one agent's results in a shard. Stewards use it to tell a faulty agent from a faulty job; it has no
// influence on the status of any unit. It is available without loading an unloaded ledger.
//
// Results are ordered by the hour and counter of their reports, and within a report by unit. Stopped units do not count.
type History struct {
	Successes       uint64
	EarlierFailures uint64 // failures before the agent's latest success
	// RecentFailures counts the failures since then, except of units that have failed permanently and on another agent too.
	RecentFailures uint64
	RecentUnits    uint64      // the different units among the recent failures
	Refuted        uint64      // the recent failures whose units another agent completed
	Example        jobs.Digest // the first report with a refuted failure, or else with a recent one; zero if there is none
	QuietExits     uint64      // among all of the agent's failures; see QuietExitText
	// RecentErrorUnits counts the RecentUnits whose latest failure is not a quiet exit.
	RecentErrorUnits uint64
}

// results is one report's contribution to its author's history.
type results struct {
	hour    uint32
	counter uint64

	successes, failures uint64
	quietExits          uint64 // of the failures
	afterSuccesses      uint64 // one more than the highest unit that succeeded; 0 if none did
	trailingFailures    uint64 // failures of units from afterSuccesses upwards

	verdicts
}

// verdicts counts the trailing failures of a report. The counts change with the units' verdicts.
type verdicts struct {
	unconfirmed, refuted uint64
	units                uint64 // of the unconfirmed ones: those that are the author's latest failure of their unit
	errorUnits           uint64 // of those: the ones that are not quiet exits
}

func resultsOf(entries []entry, hour uint32, counter uint64) results {
	r := results{hour: hour, counter: counter}
	for i := range entries {
		if e := &entries[i]; e.failure == 0 {
			r.successes++
			r.afterSuccesses = max(r.afterSuccesses, e.unit+1)
		} else if !e.stopped {
			r.failures++
			if e.quiet {
				r.quietExits++
			}
		}
	}
	for i := range entries {
		if entries[i].isTrailingFailure(&r) {
			r.trailingFailures++
		}
	}
	return r
}

func (e *entry) isTrailingFailure(of *results) bool {
	return e.failure != 0 && !e.stopped && e.unit >= of.afterSuccesses
}

// compareAge orders the reports of one author, oldest first.
func compareAge(a, b *report) int {
	return cmp.Or(cmp.Compare(a.results.hour, b.results.hour), cmp.Compare(a.results.counter, b.results.counter), a.id.Compare(b.id))
}

// history indexes the reports of one author, so that a History costs nothing for reports that are not recent.
type history struct {
	successes, failures uint64
	quietExits          uint64
	longestSuccess      time.Duration
	latestSuccess       *report
	recent              []*report // those with trailing failures, from latestSuccess onwards, oldest first
}

func (h *history) add(r *report) {
	h.successes += r.results.successes
	h.failures += r.results.failures
	h.quietExits += r.results.quietExits
	h.longestSuccess = max(h.longestSuccess, r.longestSuccess)
	if h.latestSuccess != nil && compareAge(r, h.latestSuccess) < 0 {
		return
	}
	at, _ := slices.BinarySearchFunc(h.recent, r, compareAge)
	if r.results.trailingFailures > 0 {
		h.recent = slices.Insert(h.recent, at, r)
	}
	if r.results.successes > 0 {
		h.latestSuccess, h.recent = r, slices.Delete(h.recent, 0, at)
	}
}

func (h *history) summary() History {
	sum := History{Successes: h.successes, EarlierFailures: h.failures, QuietExits: h.quietExits}
	for _, r := range h.recent {
		if r.results.refuted > 0 && sum.Refuted == 0 || r.results.unconfirmed > 0 && sum.RecentFailures == 0 {
			sum.Example = r.id
		}
		sum.EarlierFailures -= r.results.trailingFailures
		sum.RecentFailures += r.results.unconfirmed
		sum.RecentUnits += r.results.units
		sum.RecentErrorUnits += r.results.errorUnits
		sum.Refuted += r.results.refuted
	}
	return sum
}

func (l *Ledger) addToHistory(r *report) {
	if l.histories[r.author] == nil {
		l.histories[r.author] = &history{}
	}
	l.histories[r.author].add(r)
}

// removeFromHistory undoes addToHistory for a report that is no longer in the ledger.
func (l *Ledger) removeFromHistory(gone *report) {
	h := l.histories[gone.author]
	if wasLongest := gone.longestSuccess > 0 && gone.longestSuccess == h.longestSuccess; gone != h.latestSuccess && !wasLongest {
		h.successes -= gone.results.successes
		h.failures -= gone.results.failures
		h.quietExits -= gone.results.quietExits
		h.recent = slices.DeleteFunc(h.recent, func(r *report) bool { return r == gone })
		return
	}
	*h = history{}
	for _, r := range l.reports {
		if r.author == gone.author {
			h.add(r)
		}
	}
}

// countFailures adds the failures of one unit to their reports' results, or subtracts them; see Ledger.count.
func countFailures(entries []entry, v *verdict, by uint64) {
	if v.status == Failed && failedOnSeveralAgents(entries) {
		return
	}
	latest := map[*author]*entry{}
	for i := range entries {
		e := &entries[i]
		r := &e.report.results
		if !e.isTrailingFailure(r) {
			continue
		}
		r.unconfirmed += by
		if v.status == Accepted && v.from.report.author != e.report.author {
			r.refuted += by
		}
		if other := latest[e.report.author]; other == nil || compareAge(other.report, e.report) < 0 {
			latest[e.report.author] = e
		}
	}
	for _, e := range latest {
		e.report.results.units += by
		if !e.quiet {
			e.report.results.errorUnits += by
		}
	}
}

func failedOnSeveralAgents(entries []entry) bool {
	last := lastFailure(entries).report.author
	return slices.ContainsFunc(entries, func(e entry) bool {
		return e.failure != 0 && !e.report.author.revoked && e.report.author != last
	})
}

// History returns an agent's history. It is zero for an agent that is revoked or has reported nothing.
func (l *Ledger) History(agent jobs.AgentID) History {
	if a := l.authors[agent]; l.histories[a] != nil && !a.revoked {
		return l.histories[a].summary()
	}
	return History{}
}

// Histories iterates, in no particular order, over the agents that have reported a result and are not revoked.
func (l *Ledger) Histories() iter.Seq2[jobs.AgentID, History] {
	return func(yield func(jobs.AgentID, History) bool) {
		for a, h := range l.histories {
			if !a.revoked && h.successes+h.failures > 0 && !yield(a.id, h.summary()) {
				return
			}
		}
	}
}

// FailedRuns returns how often each agent has failed the open units of a bundle, by the unit that it failed most often. Unlike
// Attempt, it counts every run with the same attempt number. The result is nil if there are no such failures.
func (l *Ledger) FailedRuns(bundle uint64) map[jobs.AgentID]int {
	var most, ofUnit map[jobs.AgentID]int
	var unit uint64
	for e := range l.openFailures(bundle) {
		if most == nil {
			most, ofUnit = map[jobs.AgentID]int{}, map[jobs.AgentID]int{}
		}
		if e.unit != unit {
			unit = e.unit
			clear(ofUnit)
		}
		agent := e.report.author.id
		ofUnit[agent]++
		most[agent] = max(most[agent], ofUnit[agent])
	}
	return most
}

// LongestSuccess returns the elapsed time of the slowest successful run, or 0 if there is none. A resumed run also counts the CPU
// time of its checkpoint. It is available without loading an unloaded ledger.
func (l *Ledger) LongestSuccess() (longest time.Duration) {
	for a, h := range l.histories {
		if !a.revoked {
			longest = max(longest, h.longestSuccess)
		}
	}
	return longest
}

func longestSuccessIn(r *record.Report) (longest time.Duration) {
	for _, b := range r.Bundles {
		for i := range b.Units {
			if u := &b.Units[i]; !u.Failure.Failed() {
				longest = max(longest, u.Times.Wall+u.Lineage.Before())
			}
		}
	}
	return longest
}
