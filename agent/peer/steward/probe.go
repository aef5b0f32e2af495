package steward

import (
	"time"

	"idlegrid/jobs/backoff"
)

// The back-off between two probes of a suspect or faulty agent.
const (
	minProbeBackoff = 2 * time.Second
	maxProbeBackoff = 5 * time.Minute
)

// probeSchedule spaces the single units with which a suspect or faulty agent can show that it works.
type probeSchedule struct {
	dueAt   time.Time
	backoff time.Duration
	last    *uint64 // the bundle of the last probe
}

// probe leases one unit to an agent from which work is withheld, if its back-off has passed.
func (r *round) probe() {
	schedule := r.probes[r.ask.Agent]
	if schedule == nil {
		schedule = &probeSchedule{dueAt: r.now.Add(minProbeBackoff), backoff: minProbeBackoff}
		r.probes[r.ask.Agent] = schedule
	}
	if r.now.Before(schedule.dueAt) {
		r.answer.askAgainIn = schedule.dueAt.Sub(r.now)
		return
	}
	if leased := len(r.session.leased); r.standing.faulty && leased > 0 || leased >= MaxLease {
		return
	}
	for bundle := range r.candidates() {
		// A probe that is still running suggests a healthy agent with long units, whose other slots should not stay idle.
		if schedule.last != nil && r.session.leased[*schedule.last] {
			schedule.backoff = max(minProbeBackoff, schedule.backoff/2)
		} else {
			schedule.backoff = backoff.Doubling{First: minProbeBackoff, Max: maxProbeBackoff}.Next(schedule.backoff)
		}
		schedule.dueAt, schedule.last = r.now.Add(schedule.backoff), &bundle
		r.lease(bundle, 1)
		return
	}
}
