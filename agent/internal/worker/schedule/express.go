package schedule

import (
	"slices"
	"time"
)

// A job's first units get an express turn, which comes before the order of past usage. Without it, yesterday's heavy user would
// wait for one test unit until all others had caught up.
//
// Express runs count as usage like any others, so they only borrow time. Those that overtake another person also spend an
// allowance, which bounds how far a stream of small jobs can get ahead.
const (
	// smallJobUnits is the size up to which all units of a job get express turns. A larger job gets one on each agent.
	smallJobUnits = 8
	// expressAllowance is the slot time for which a person may overtake others on one agent.
	expressAllowance = 5 * time.Minute
	// allowanceRefill is how long it takes to regain one expressAllowance.
	allowanceRefill = time.Hour
	// maxSpent bounds the debt that long units leave, so that the allowance is whole again after a night.
	maxSpent = 8 * expressAllowance
	// expressDeposit is the least that a run counts while its length is unknown. It limits a person's simultaneous express runs.
	expressDeposit = time.Minute
	// minExpressCost is the least that a finished run costs, because its slot may have waited that long for the program.
	minExpressCost = longWait
)

func (t *Turn) atFirstUnits() bool { return t.Units <= smallJobUnits || !t.Started }

// allowance tracks one person's express runs.
type allowance struct {
	spent   time.Duration // by runs that have ended, as of at
	at      time.Time
	running []*ExpressRun
}

func (a allowance) spentAt(now time.Time) time.Duration {
	return max(0, a.spent-now.Sub(a.at)/(allowanceRefill/expressAllowance))
}

func (a allowance) available(now time.Time) bool {
	spent := a.spentAt(now)
	for _, r := range a.running {
		spent += max(expressDeposit, r.slotTime(now))
	}
	return spent < expressAllowance
}

// ExpressRun is a run that has overtaken another person's work.
type ExpressRun struct {
	person  string
	cores   int
	started time.Time
}

func (r *ExpressRun) slotTime(now time.Time) time.Duration {
	return now.Sub(r.started) * time.Duration(r.cores)
}

// Start records that a job's unit starts, and reports whether the turns must be ranked again. If it returns a run, the caller
// must pass that to End.
func (s *Share) Start(t *Turn, cores int, now time.Time) (run *ExpressRun, changed bool) {
	t.Started = true
	if u, known := s.usage[t.Person]; known && t.overtakes {
		run = &ExpressRun{t.Person, cores, now}
		u.express.running = append(u.express.running, run)
		s.usage[t.Person] = u
	}
	return run, run != nil || t.express && !t.atFirstUnits()
}

// End spends the allowance for an express run that has ended, with or without a result.
func (s *Share) End(run *ExpressRun, now time.Time) {
	u, known := s.usage[run.person]
	if !known {
		return // The person was forgotten meanwhile; see maxPeople.
	}
	a := &u.express
	a.running = slices.DeleteFunc(a.running, func(other *ExpressRun) bool { return other == run })
	a.spent, a.at = min(maxSpent, a.spentAt(now)+max(minExpressCost, run.slotTime(now))), now
	s.usage[run.person] = u
}
