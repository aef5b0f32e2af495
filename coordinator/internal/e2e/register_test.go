package e2e_test

import (
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

// TestLeaveAnUpgradedGrid: a PC that was off during the upgrade is in the register. Another leaves a pool that still has
// released agents, and both versions of gridctl get all results.
func TestLeaveAnUpgradedGrid(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := releasedGrid(t, 4)
	released, state, leaving, off := g.programs, g.coordinator.state, g.agents[0], g.agents[3]
	leavingID, offID := g.idOf(leaving).Short(), g.idOf(off).Short()
	off.stop()
	g.agents = g.agents[:3]
	g.upgrade(g.coordinator, leaving, g.agents[1])
	g.must("gridcoordinator", "keys", "--state", state).printed(t, `^`+offID+` +agent .* active$`)

	id := g.submit(g.job("job", 30, 50e6, "bundle: 1"))
	g.must("gridctl", "results", "job", "--wait", "--seal=false", "-d", "before")
	if !g.hasRun(leaving, id) {
		t.Fatal("the agent ran nothing")
	}
	if out := g.must("gridagent", "leave", "--state", leaving.state); strings.Contains(out.stderr, "warning") {
		t.Error(out.stderr)
	}
	g.must("gridcoordinator", "keys", "--state", state).printed(t, `^`+leavingID+` +agent .* left$`)
	g.exits(1, "gridcoordinator", "approve", leavingID, "--state", state).says(t, "left the grid")
	g.must("gridctl", "results", "job", "--wait", "--seal=false", "-d", "current")
	g.sameUnits("current", "before")
	g.programs = released
	g.must("gridctl", "results", "job", "--wait", "-d", "released")
	g.sameUnits("released", "before")
}

func TestKeysThatAreGivenUp(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := newGrid(t, always, always)
	state, stopped, late := g.coordinator.state, g.agents[0], g.agents[1]
	stoppedID, lateID := g.idOf(stopped).Short(), g.idOf(late).Short()
	g.must("gridcoordinator", "approve", lateID, "--state", state).printed(t, `^approved agent `+lateID+`$`)
	g.exits(1, "gridcoordinator", "approve", strings.Repeat("a", 64), "--state", state).says(t, "no machine or person is known")
	g.exits(2, "gridcoordinator", "approve", "pc-7", "--state", state).says(t, "is not a key ID")

	g.must("gridctl", "context", "remove", "default", "--force")
	stopped.stop()
	g.must("gridagent", "leave", "--force", "--state", stopped.state)
	g.coordinator.flags = append(g.coordinator.flags, "--listen", g.coordinator.addresses().Grid)
	g.coordinator.stop()
	g.must("gridagent", "leave", "--state", late.state).says(t, "may still have access", "gridcoordinator revoke --left "+lateID)
	g.coordinator.start()
	g.must("gridcoordinator", "revoke", "--left", lateID, "--state", state)
	keys := g.must("gridcoordinator", "keys", "--state", state)
	for _, row := range []string{`\w+ +submitter +alice`, stoppedID, lateID} {
		keys.printed(t, `^`+row+` .* left$`)
	}
}
