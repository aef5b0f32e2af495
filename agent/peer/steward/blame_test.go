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
