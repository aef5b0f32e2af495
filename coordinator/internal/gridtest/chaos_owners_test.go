package gridtest_test

import (
	"math/rand/v2"
	"slices"
	"time"

	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// freezeWithin is how soon after an owner's return no unit may make progress.
	freezeWithin = 5 * time.Second
	// shortVisit is below the default policy's give_back_after, and longVisit is above it.
	shortVisit = 2 * time.Minute
	longVisit  = 12 * time.Minute
	// lastVisit is 17:00, counted from the start of a simulated day.
	lastVisit = (17 - morning) * time.Hour
)

// ownedPCs returns the two desktops and the laptop whose owners come and go. Their agents apply the default policy.
func (c *chaos) ownedPCs() []*gridtest.Machine {
	return c.Agents[servers+desktops-2 : servers+desktops+1]
}

// planOwners plans each owner's first return. Owners have their own random stream, so they do not shift a seed's faults.
func (c *chaos) planOwners() {
	random := rand.New(rand.NewPCG(c.seed, 9))
	absence := func() time.Duration { return 6*time.Minute + time.Duration(random.Int64N(int64(c.length/16))) }
	for _, m := range c.ownedPCs() {
		m.Owner = &gridtest.Owner{PollSlowdown: 20}
		c.at(absence(), func() { c.returnOwner(m, absence) })
	}
}

// returnOwner waits until the PC has units, and then has its owner type for a while. No unit may make progress meanwhile,
// and after a long visit the PC must have released its work.
func (c *chaos) returnOwner(m *gridtest.Machine, absence func() time.Duration) {
	again := func() { c.returnOwner(m, absence) }
	if time.Since(c.begun) > lastVisit {
		return
	}
	if !m.On() || c.struck[m] || len(c.InHand(m)) == 0 {
		c.in(strikeAgain, again)
		return
	}
	stay := []time.Duration{longVisit, shortVisit}[c.visits%2]
	c.visits++
	name, returned := "owner of "+m.IP, time.Now()
	c.t.Logf("%s %s returns for %s", c.clock(), name, stay)
	c.turned, c.struck[m] = append(c.turned, returned), true
	m.Owner.Types(true)
	frozenAt := make(chan time.Duration, 1)
	time.AfterFunc(freezeWithin, func() { frozenAt <- m.Computed() })
	c.active[name] = func() {
		before := <-frozenAt
		if more := m.Computed() - before; more > 0 {
			c.t.Errorf("P9: %s: units ran for %s while the %s was typing", c.clock(), more, name)
		}
		if time.Since(returned) >= longVisit && m.On() {
			c.checkKept(m, returned)
		}
		m.Owner.Types(false)
		delete(c.struck, m)
		c.bring(m)
		c.in(absence(), again)
	}
	c.in(stay, func() { c.finish(name) })
}

// checkKept checks a PC whose owner has stayed for long: it has no queued units, and keeps only units without a recent checkpoint.
func (c *chaos) checkKept(m *gridtest.Machine, ownerReturned time.Time) {
	var status gridv1.AgentStatus
	m.Agent().AddWork(c.t.Context(), &status)
	recent := ownerReturned.Add(-manifest.DefaultCheckpoint).UnixMilli()
	if status.GetQueued() > 0 || slices.ContainsFunc(status.GetRunning(), func(u *gridv1.RunningUnit) bool { return u.GetSavedMs() > recent }) {
		c.t.Errorf("P9: %s: %s has not released its work: %v", c.clock(), m.IP, &status)
	}
}

// checkOwners fails a simulation in which too few owners interrupted work. In a day, some PC must be interrupted twice.
func (c *chaos) checkOwners() {
	least := 1
	if c.length > lastVisit {
		least += len(c.ownedPCs())
	}
	if c.visits < least {
		c.t.Errorf("owners interrupted work %d times, expected at least %d", c.visits, least)
	}
}

// hasIdleAgent reports whether an agent without an owner could run units and runs none.
func (c *chaos) hasIdleAgent() bool {
	for _, m := range c.free() {
		if m.Owner == nil && m != c.brokenPC() && len(c.InHand(m)) == 0 {
			return true
		}
	}
	return false
}
