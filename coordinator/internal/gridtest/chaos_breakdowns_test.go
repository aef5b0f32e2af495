package gridtest_test

import (
	"errors"
	"slices"
	"time"

	"idlegrid/agent/peer/durable"
	"idlegrid/coordinator/internal/gridtest"
)

// hangingDisk blocks the writes of a job's first steward. It must give up its roles, and return afterwards.
func (c *chaos) hangingDisk() (end func(), lasts time.Duration, ok bool) {
	_, stewards, ok := c.target()
	if !ok || len(c.InHand(stewards[0])) == 0 {
		return nil, 0, false
	}
	m := stewards[0]
	c.struck[m] = true
	m.HangDisk()
	isHung := func() bool { return errors.Is(m.Node().Disk(), durable.ErrHung) }
	return c.later("a hanging disk", isHung, func() {
		if self, _ := m.Node().Member(m.Node().ID()); !isHung() || self.Eligible() {
			c.t.Errorf("%s: the disk of %s hangs, but it reports %v and announces %+v", c.clock(), m.IP, m.Node().Disk(), self)
		}
		m.ReleaseDisk()
		delete(c.struck, m)
		c.bring(m)
	}), c.spell(), true
}

// breakingPC makes every new unit fail on a PC on which a running job has worked. All other agents lose power for the first minutes,
// unless a job is near its end: a lone PC may fail a job's last two units.
func (c *chaos) breakingPC() (end func(), lasts time.Duration, ok bool) {
	m, ok := pick(c.Rand, slices.DeleteFunc(c.busy(), func(m *gridtest.Machine) bool {
		return m == c.brokenPC() || !slices.ContainsFunc(c.running(m), func(w *work) bool { return w.RanOn(m) > 0 && w.unfinished() > nearEnd })
	}))
	if !ok {
		return nil, 0, false
	}
	c.struck[m] = true
	c.setBreaking(m)
	isNearEnd := func(w *work) bool { return !w.over() && w.unfinished() > 0 && w.unfinished() <= nearEnd }
	if !c.cut && !slices.ContainsFunc(c.jobs, isNearEnd) {
		c.t.Logf("%s %s is alone", c.clock(), m.IP)
		c.active["a broken PC alone"] = c.take(c.free()...)
		c.in(c.between(2*time.Minute, 4*time.Minute), func() { c.finish("a broken PC alone") })
	}
	return c.later("a breaking PC", func() bool { return c.brokenRuns() > 0 }, func() {
		if c.brokenRuns() == 0 {
			c.t.Errorf("%s: %s has failed no unit since it broke", c.clock(), m.IP)
		}
		c.setBreaking(nil)
		delete(c.struck, m)
		c.bring(m)
	}), 4*time.Minute + c.spell(), true
}

// nearEnd is how few units may be left if a broken PC is to fail at most two of them: it still finishes those that it is running.
const nearEnd = 2 + gridtest.Slots

// unfinished counts the units that have not succeeded anywhere.
func (w *work) unfinished() (n int) {
	for unit := range w.units {
		if !slices.ContainsFunc(w.Ran(unit), func(r gridtest.UnitRun) bool { return !r.Failed }) {
			n++
		}
	}
	return n
}

func (c *chaos) setBreaking(m *gridtest.Machine) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.breaking, c.failedRuns = m, 0
}

func (c *chaos) brokenRuns() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failedRuns
}
