package steward

import (
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// suspicion remembers why an agent is suspect. If an update breaks a PC, the units that are already running there still succeed, one
// after another for hours. In the ledger each of those successes ends the streak of failures, but it shows nothing about new units.
type suspicion struct {
	standing              // the last one before a further success
	earlierUnits []uint64 // those that the agent held when it became suspect
}

// keepSuspicions keeps the agents suspect whose only successes since then are of earlier units.
func (l *lender) keepSuspicions(all standings, led *ledger.Ledger, now time.Time) {
	for agent, s := range all {
		known, wasSuspect := l.suspicions[agent]
		hasSucceeded := wasSuspect && s.Successes != known.Successes
		switch {
		case hasSucceeded && s.Successes <= known.Successes+known.earlierSuccesses(agent, led, now):
			s.suspect, s.faulty = true, s.faulty || known.faulty
			s.onlyExitsQuietly = known.onlyExitsQuietly && s.RecentErrorUnits < minSuspectStreak
			s.RecentFailures, s.RecentUnits = s.RecentFailures+known.RecentFailures, max(s.RecentUnits, known.RecentUnits)
			all[agent] = s
		case !s.suspect:
			delete(l.suspicions, agent)
		case wasSuspect && !hasSucceeded:
			l.suspicions[agent] = suspicion{s, known.earlierUnits}
		default:
			l.suspicions[agent] = suspicion{s, l.openUnitsOf(agent, led, now)}
		}
	}
}

func (s suspicion) earlierSuccesses(agent jobs.AgentID, led *ledger.Ledger, now time.Time) (n uint64) {
	for _, unit := range s.earlierUnits {
		if u := led.Unit(unit, now); u.Status == ledger.Accepted && u.From.Author == agent {
			n++
		}
	}
	return n
}

// openUnitsOf returns the open units of the bundles that are leased to an agent.
func (l *lender) openUnitsOf(agent jobs.AgentID, led *ledger.Ledger, now time.Time) (units []uint64) {
	if session := l.leases.sessions[agent]; session != nil {
		for bundle := range session.leased {
			units = append(units, led.OpenUnits(bundle, now)...)
		}
	}
	return units
}
