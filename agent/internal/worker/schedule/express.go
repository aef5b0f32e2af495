package schedule

import (
	"time"
)

// A small job gets an express turn, which comes before the order of past usage. Without it, yesterday's heavy user would
// wait for one test unit until all others had caught up.
//
// Express runs count as usage like any others, so they only borrow time. Those that overtake another person also spend an
// allowance, which bounds how far a stream of small jobs can get ahead. A run in a free slot is never stopped, and may take
// hours, so a person overtakes with only one at a time on each agent, and no slots stay empty for it. A run that pauses another
// always spends the allowance, and ends with it; see preempt.go.
const (
	// smallJobUnits is the size up to which a job gets express turns.
	smallJobUnits = 8
	// expressAllowance is the slot time for which a person may overtake others on one agent.
	expressAllowance = 5 * time.Minute
	// allowanceRefill is how long it takes to regain one expressAllowance.
	allowanceRefill = time.Hour
	// maxSpent bounds the debt that long units leave, so that the allowance is whole again after a night.
	maxSpent = 8 * expressAllowance
	// minExpressCost is the least that a finished run costs, because its slot may have waited that long for the program.
	minExpressCost = longWait
)

// Overtakes reports whether a job comes before a person with work who has used less.
func (t *Turn) Overtakes() bool { return t.overtakes }

// Allowance returns the slot time that is left for the job's express runs, or 0 if it has no express turn.
func (t *Turn) Allowance() time.Duration { return t.allowance }

// allowance tracks one person's express runs.
type allowance struct {
	spent   time.Duration // by runs that have ended, as of at
	at      time.Time
	running bool
}

func (a allowance) spentAt(now time.Time) time.Duration {
	return max(0, a.spent-now.Sub(a.at)/(allowanceRefill/expressAllowance))
}

func (a allowance) available(now time.Time) time.Duration {
	if a.running {
		return 0
	}
	return max(0, expressAllowance-a.spentAt(now))
}

// ExpressRun is a run that has overtaken another person's work, or paused a run.
type ExpressRun struct {
	person  string
	cores   int
	started time.Time
}

func (r *ExpressRun) slotTime(now time.Time) time.Duration {
	return now.Sub(r.started) * time.Duration(r.cores)
}

// Start records that a job's unit starts. If it returns a run, the caller must rank the turns again, and later pass the run to End.
func (s *Share) Start(t *Turn, cores int, now time.Time) *ExpressRun {
	if !t.overtakes {
		return nil
	}
	return s.Borrow(t.Person, cores, now)
}

// Borrow starts to spend a person's allowance. The caller must rank the turns again, and later pass the run to End.
func (s *Share) Borrow(person string, cores int, now time.Time) *ExpressRun {
	u := s.usageOf(person, now)
	u.express.running = true
	s.usage[person] = u
	return &ExpressRun{person, cores, now}
}

// End spends the allowance for an express run that has ended, with or without a result.
func (s *Share) End(run *ExpressRun, now time.Time) {
	u, known := s.usage[run.person]
	if !known {
		return // The person was forgotten meanwhile; see maxPeople.
	}
	a := &u.express
	a.running = false
	a.spent, a.at = min(maxSpent, a.spentAt(now)+max(minExpressCost, run.slotTime(now))), now
	s.usage[run.person] = u
}
