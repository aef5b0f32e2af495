package e2e_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

// runJobOnAll checks that the current gridctl can submit and fetch a job, and that every agent runs a part of it.
func (g *grid) runJobOnAll(name string) {
	g.t.Helper()
	id := g.submit(g.job(name, 20, 150e6, "bundle: 1"))
	g.must("gridctl", "results", id.String(), "--wait", "-d", name+"-results")
	g.sameUnits(name+"-results", "expected")
	if slices.ContainsFunc(g.agents, func(a *daemon) bool { return !g.hasRun(a, id) }) {
		g.t.Errorf("an agent ran nothing of %s", name)
	}
}

// TestUpgradeAndDowngrade upgrades in the documented order, goes back in the reverse order with the same state folders and
// waiting jobs, and upgrades again.
func TestUpgradeAndDowngrade(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := releasedGrid(t, 2)
	released, state := g.programs, g.coordinator.state
	admin := func(args ...string) output { return g.must("gridcoordinator", append(args, "--state", state)...) }
	g.as(operator, func() { g.must("gridctl", "login", g.token("--role", "operator", "--owner", operator)) })
	g.must("gridctl", "run", g.job("plain", 20, 1, ""), "-d", "expected")
	g.programs = ""
	g.needSandbox()
	admin("backup", "before.tar")
	g.upgrade(g.coordinator)

	g.programs = released
	g.runJobOnAll("new-coordinator")
	for _, a := range g.agents {
		a.flags = append(a.flags, "--native")
	}
	g.upgrade(g.agents...)
	g.programs = released
	g.runJobOnAll("new-agents")
	g.programs = ""
	g.runJobOnAll("new-gridctl")

	usedToken := g.token("--role", "submitter", "--owner", "bob")
	g.as("bob", func() { g.must("gridctl", "login", usedToken) })
	admin("revoke", "--owner", "bob")
	g.as(operator, func() {
		g.must("gridctl", "group", "add", "finance", g.agents[0].addresses().ID, g.agents[1].addresses().ID, "--submitter", alice)
	})
	for i := range 300 {
		g.put(g.path("features", "data", fmt.Sprint(i)), fmt.Sprintln(i))
	}
	submit := func(name, keys string) {
		g.put(g.path("features", name+".yaml"), "name: "+name+"\ncommand: [cat, 'data/${unit}']\nunits: 3\n"+keys+"\n")
		g.submit(g.path("features", name+".yaml"))
	}
	const confidential, packed = "inputs: [data/0, data/1, data/2]\ngroup: finance", "inputs: [data]\ncopies: 0"
	submit("confidential", confidential)
	submit("packed", packed)
	g.must("gridctl", "wait", "confidential")
	g.must("gridctl", "wait", "packed")
	g.must("gridctl", "verify", "packed")
	for _, a := range g.agents {
		g.must("gridagent", "pause", "--state", a.state)
	}
	submit("waiting-confidential", confidential)
	submit("waiting-packed", packed)
	g.submit(g.job("waiting-plain", 20, 1, ""))

	g.switchTo(released, g.agents...)
	g.switchTo(released, g.coordinator)
	for _, a := range g.agents {
		g.must("gridagent", "resume", "--state", a.state)
	}
	g.runJobOnAll("old-coordinator")
	g.must("gridctl", "results", "waiting-plain", "--wait", "-d", "waiting-plain-results")
	g.sameUnits("waiting-plain-results", "expected")
	for _, name := range []string{"confidential", "packed"} {
		g.must("gridctl", "results", "waiting-"+name, "--wait", "-d", "waiting-"+name+"-results")
	}
	g.must("gridctl", "results", "new-gridctl", "-d", "new-gridctl-results")
	g.as("bob", func() { g.exits(1, "gridctl", "submit", g.job("revoked", 1, 1, "")) })
	g.as("carol", func() {
		g.exits(1, "gridctl", "login", usedToken).says(t, "used already")
		g.must("gridctl", "login", g.token("--role", "submitter", "--owner", "carol"))
	})

	g.upgrade(append([]*daemon{g.coordinator}, g.agents...)...)
	for _, name := range []string{"confidential", "packed"} {
		g.must("gridctl", "results", name, "-d", name+"-results")
		g.sameUnits("waiting-"+name+"-results", name+"-results")
	}
	g.must("gridctl", "group", "list").printed(t, "^finance ")
	admin("keys").printed(t, `^\w+ +submitter +carol .* active$`)
	admin("keys").printed(t, `^\w+ +submitter +bob .* revoked$`)
	admin("audit", "--event", "group_add").printed(t, "finance")
	admin("audit", "--job", "old-coordinator").printed(t, `"event":"submit"`)
	if status := admin("status").stdout; strings.Contains(status, "restored") {
		t.Errorf("the downgrade is taken for a restore:\n%s", status)
	}

	// The release also starts on a restored backup, and refuses the tokens that it has forgotten.
	g.coordinator.stop()
	if err := os.Rename(state, g.path("upgraded")); err != nil {
		t.Fatal(err)
	}
	admin("restore", "before.tar")
	g.programs = released
	g.coordinator.start()
	g.as("dave", func() { g.exits(1, "gridctl", "login", usedToken).says(t, "older than the coordinator's disk") })
	g.awaitEligible(len(g.agents))
	g.runJobOnAll("restored")
}
