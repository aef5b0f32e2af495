package steward

import (
	"testing"
	"time"

	"idlegrid/jobs"
)

// Agent 1 runs a unit and then offers no cores for hours. All other agents fail every unit.
func TestJobWaitsForAnAbsentAgentThatDidBetter(t *testing.T) {
	for name, c := range map[string]struct {
		ranFor     time.Duration // on agent 1
		succeeded  bool
		units      uint64
		broken     int
		failsAfter time.Duration
		waits      bool
		watchFor   time.Duration // 0: 20 minutes
	}{
		"it was interrupted":                      {10 * time.Second, false, 30, 1, 0, true, 0},
		"in the only unit":                        {10 * time.Second, false, 1, 1, 0, true, 0},
		"it returned the lease at once":           {time.Second, false, 30, 1, 0, false, 0},
		"before the job's bug was reached":        {time.Minute, false, 4, 1, 2 * time.Minute, false, 0},
		"it may have been frozen all the time":    {10 * time.Minute, false, 30, 5, 0, false, 0},
		"it ran for long, and most PCs fail":      {30 * time.Minute, false, 30, 5, 0, true, 0},
		"a short run is awaited only for an hour": {10 * time.Minute, false, 30, 1, 0, false, 70 * time.Minute},
		"a long run is awaited for longer":        {30 * time.Minute, false, 30, 1, 0, true, 70 * time.Minute},
		"ten PCs fail":                            {30 * time.Minute, true, 100, 10, 0, false, 0},
		"it succeeded":                            {time.Second, true, 30, 1, 0, true, 0},
		"it succeeded, and one unit is left":      {time.Minute, true, 2, 1, 0, false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			b := newTable(t, c.units, 1).withRetries(2)
			b.lends(1, 1, nil, 0)
			b.holdFor(c.ranFor, 1)
			if c.succeeded {
				b.done(1, 0)
			}
			b.lends(1, 0, nil)
			var pcs []*pc
			for i := range c.broken {
				pcs = append(pcs, &pc{behaviour: failsAfter(c.failsAfter), id: 2 + i, running: map[uint64]modelRun{}})
			}
			for range max(c.watchFor, 20*time.Minute) / (3 * time.Second) {
				b.after(3 * time.Second)
				for _, p := range pcs {
					b.stepAmong(p, func([]jobs.AgentID) bool { return false })
				}
			}
			if counts := b.led.Counts(b.now); c.waits && counts.Failed > 0 || !c.waits && counts.Open > 0 {
				t.Errorf("%+v", counts)
			}
		})
	}
}

// Agent 1 succeeds once and goes off. Agent 2 has succeeded too, and is then alone for three hours.
func TestLonePCOnWhichTheJobHasWorked(t *testing.T) {
	const units = 30
	breaks := changesAt(time.Minute, works(10*time.Second), failsAfter(time.Second))
	breaksBesideLongUnit := func(unit uint64, at time.Duration) (time.Duration, bool) {
		if unit == 3 && at < time.Minute {
			return time.Hour, false
		}
		return breaks(unit, at)
	}
	for name, c := range map[string]struct {
		lone    behaviour
		retries uint32
		gone    bool   // agent 1 was last seen too long ago
		failed  uint64 // after three hours; the job waits if there are none
	}{
		"it breaks":                       {breaks, 1, false, 0},
		"an earlier unit succeeds later":  {breaksBesideLongUnit, 1, false, 0},
		"the last three inputs are bad":   {badInputs(units-3, units-1, 10*time.Second), 2, false, 0},
		"the last two inputs are bad":     {badInputs(units-2, units-1, 10*time.Second), 2, false, 2},
		"three inputs in between are bad": {badInputs(10, 12, 10*time.Second), 2, false, 3},
		"the other PC will not return":    {badInputs(units-3, units-1, 10*time.Second), 2, true, 3},
	} {
		t.Run(name, func(t *testing.T) {
			b := newTable(t, units, 1).withRetries(c.retries)
			b.done(1, 0)
			lone := &pc{behaviour: c.lone, id: 2, running: map[uint64]modelRun{}, mayReturn: func(jobs.AgentID) bool { return !c.gone }}
			runAlone := func(d time.Duration) {
				for end := b.now.Add(d); b.now.Before(end) && b.led.Counts(b.now).Open > 0; b.after(3 * time.Second) {
					b.stepAmong(lone, func([]jobs.AgentID) bool { return false })
				}
			}
			runAlone(3 * time.Hour)
			counts := b.led.Counts(b.now)
			if waits := counts.Open > 0; counts.Failed != c.failed || waits != (c.failed == 0) || !waits && b.now.Sub(epoch) > 5*time.Minute {
				t.Fatalf("after %s: %+v", b.now.Sub(epoch), counts)
			}
			b.after(maxDoubt)
			if runAlone(10 * time.Minute); b.led.Counts(b.now).Open > 0 {
				t.Errorf("after %s: %+v", maxDoubt, b.led.Counts(b.now))
			}
		})
	}
}

func TestBadInputFailsOnANewPCAfterTheProvenOneHasLeft(t *testing.T) {
	b := newTable(t, 2, 1).withRetries(5)
	b.done(9, 0)
	b.report(9, 1, true)
	if b.runAmong(5*time.Minute, newPCs(failsAfter(time.Second)), 0, true); b.led.Counts(b.now).Failed != 1 {
		t.Errorf("%+v", b.led.Counts(b.now))
	}
}

func TestIsolatedStewardAssumesThatTheJobHasWorkedElsewhere(t *testing.T) {
	b, pcs := newTable(t, 30, 1).withRetries(2), newPCs(changesAt(time.Minute, works(10*time.Second), failsAfter(time.Second)))
	b.l.isolation = isolation{at: b.now, authors: []jobs.AgentID{{99}}}
	if b.runAmong(awaitReturnedAgents-time.Minute, pcs, 0, false); b.led.Counts(b.now).Failed > 0 {
		t.Errorf("during the wait: %+v", b.led.Counts(b.now))
	}
	if b.runAmong(10*time.Minute, pcs, 0, false); b.led.Counts(b.now).Open > 0 {
		t.Errorf("after the wait: %+v", b.led.Counts(b.now))
	}
}

func TestIsolatedStewardDoesNotWaitIfTheJobIsOnlyOpenToTheSuspect(t *testing.T) {
	b, pcs := newTable(t, 30, 1).withRetries(2), newPCs(changesAt(time.Minute, works(10*time.Second), failsAfter(time.Second)))
	b.runAmong(30*time.Second, pcs, 0, false)
	b.l.isolation = isolation{at: b.now, authors: b.l.leases.lessees()}
	if b.runAmong(10*time.Minute, pcs, 0, false); len(b.l.isolation.authors) != 1 || b.led.Counts(b.now).Open > 0 {
		t.Errorf("%+v with the authors %v", b.led.Counts(b.now), b.l.isolation.authors)
	}
}

func TestJobThatFailsOnTwoPCsOnWhichItHasWorkedEnds(t *testing.T) {
	b := newTable(t, 30, 1).withRetries(2)
	b.done(3, 0)
	if b.runAmong(10*time.Minute, newPCs(times(2, badInputs(15, 29, 10*time.Second))...), 0, true); b.led.Counts(b.now).Failed != 15 {
		t.Errorf("%+v", b.led.Counts(b.now))
	}
}
