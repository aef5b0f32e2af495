package gridtest_test

import (
	"slices"
	"time"

	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
)

// clockJump sets all clocks of the office weeks ahead or behind, as a domain's time server can, and restarts one agent meanwhile.
// The pool must heal by itself, and check finds any result that was lost (I9).
//
// The submitters and the checks go by the right time, so nothing else may be planned until the pool has healed: the fault waits
// here, and strikes only when no other is active.
func (c *chaos) clockJump() (end func(), lasts time.Duration, ok bool) {
	restarted, ok := pick(c.Rand, slices.DeleteFunc(c.free(), func(m *gridtest.Machine) bool { return m.Power != nil }))
	var live []jobs.JobID
	for _, w := range c.jobs {
		if !w.over() && !c.expiresSoon(w) {
			live = append(live, w.ID)
		}
	}
	if !ok || len(live) == 0 || len(c.active) > 0 || !c.Coordinator.On() {
		return nil, 0, false
	}
	by := c.between(20*day, 80*day)
	if c.Rand.IntN(4) == 0 {
		by = -by
	}
	begun, wrongFor := time.Now(), c.between(time.Minute, c.spell()/2+time.Minute)
	setClocks(by, append(c.On(), c.Coordinator)...) // A PC that wakes with an expired certificate must reopen, which is not simulated.
	time.Sleep(wrongFor)
	// Behind, the date is before the grid was made, and the coordinator cannot issue any certificate.
	if renewed := restarted.Node().Identity().Caller().NotBefore.After(time.Now()); renewed != (by > 0) {
		c.t.Errorf("%s: all clocks are %s ahead, and %s has a certificate from the future: %t", c.clock(), by, restarted.IP, renewed)
	}
	restarted.Stop()
	restarted.Start()
	setClocks(0, wholeOffice(c.Grid)...)
	awaitHealed(c.Grid, live...)
	c.Eventually(poolTime, "the coordinator sees all agents that are on", func() bool {
		return !slices.ContainsFunc(c.On(), func(m *gridtest.Machine) bool {
			seen, ok := c.Coordinator.Node().Member(m.Node().ID())
			return !ok || !seen.Reachable
		})
	})
	c.spells = append(c.spells, &spell{begun, time.Now()})
	c.t.Logf("%s all clocks were %s ahead for %s", c.clock(), by.Round(time.Hour), wrongFor.Round(time.Second))
	return func() {}, 0, true
}
