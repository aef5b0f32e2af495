package verify

import (
	"maps"
	"slices"
	"strconv"

	"idlegrid/jobs"
)

// decisiveLead is by how many PCs an answer must lead. Three faulty PCs that agree cannot outvote an honest one.
const decisiveLead = 3

// unit is a sampled unit.
type unit struct {
	runs      []Run // the original, and the checks that have an answer; no PC is part of two
	discarded []Run
	failures  map[jobs.Digest][]Run // the discarded runs that have an Answer
	problem   string                // why the last check had no answer
	followed  bool                  // its runs differ, and it gets further runs
	included  bool                  // it was not chosen at random
}

func (u *unit) original() Run { return u.runs[0] }

func (u *unit) discard(r Run, problem string) {
	u.discarded, u.problem = append(u.discarded, r), problem
}

// addFailure discards a failed check. One failure says nothing about the original, because its PC may be unable to run the program.
// Equal failures on several PCs count as their answer.
func (u *unit) addFailure(r Run) {
	if u.discard(r, r.Problem); r.Answer.IsZero() {
		return
	}
	if u.failures == nil {
		u.failures = map[jobs.Digest][]Run{}
	}
	r.Problem = ""
	u.failures[r.Answer] = append(u.failures[r.Answer], r)
	switch equal := u.failures[r.Answer]; {
	case len(equal) == 2:
		u.runs = append(u.runs, equal...)
	case len(equal) > 2:
		u.runs = append(u.runs, r)
	}
}

func (u *unit) ranOn(pc jobs.AgentID) bool {
	has := func(r Run) bool { return slices.Contains(r.PCs, pc) }
	return slices.ContainsFunc(u.runs, has) || slices.ContainsFunc(u.discarded, has)
}

// history is equal only for units for which inquiry.mayRun gives the same answers.
func (u *unit) history() string {
	key := strconv.AppendQuote(nil, u.original().Platform)
	for _, r := range slices.Concat(u.runs, u.discarded) {
		for _, pc := range r.PCs {
			key = append(key, pc[:]...)
		}
	}
	return string(key)
}

// tally counts the answers of a unit.
type tally struct {
	runs  []Run
	votes map[jobs.Digest]int
	top   int // votes of the most common answer
	lead  int // over the next one
}

func (t tally) disputed() bool { return len(t.votes) > 1 }

// behind reports whether another answer has more votes than that of r.
func (t tally) behind(r Run) bool { return t.votes[r.Answer] < t.top }

// tallyWithout counts the runs in which no excluded PC had a part.
func (u *unit) tallyWithout(excluded func(jobs.AgentID) bool) tally {
	t := tally{votes: map[jobs.Digest]int{}}
	for _, r := range u.runs {
		if r.Problem == "" && !slices.ContainsFunc(r.PCs, excluded) {
			t.runs = append(t.runs, r)
			t.votes[r.Answer]++
		}
	}
	second := 0
	for _, n := range t.votes {
		t.top, second = max(t.top, n), max(second, min(t.top, n))
	}
	t.lead = t.top - second
	return t
}

func (q *inquiry) isFaulty(pc jobs.AgentID) bool {
	_, faulty := q.faulty[pc]
	return faulty
}

func (q *inquiry) tally(u *unit) tally { return u.tallyWithout(q.isFaulty) }

// mayRun reports whether a run of the unit on that PC would be new evidence.
func (q *inquiry) mayRun(u *unit, pc jobs.AgentID) bool {
	platform, known := q.platforms[pc]
	return !q.isFaulty(pc) && !u.ranOn(pc) && (!known || platform == u.original().Platform)
}

// pcs returns the PCs that are available or have run the job, in order.
func (q *inquiry) pcs() []jobs.AgentID {
	all := slices.AppendSeq(slices.Clone(q.available), maps.Keys(q.platforms))
	slices.SortFunc(all, jobs.AgentID.Compare)
	return slices.Compact(all)
}

// decided reports whether a disputed unit's leading answer is final: its lead is decisive, or the remaining PCs are too few to
// catch up. PCs that have run the job and are now off count as remaining.
func (q *inquiry) decided(u *unit, t tally) bool {
	if t.lead >= decisiveLead || t.lead == 0 {
		return t.lead > 0
	}
	remaining := slices.DeleteFunc(q.pcs(), func(pc jobs.AgentID) bool { return !q.mayRun(u, pc) })
	return t.lead > len(remaining)
}
