package e2e_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

// reimage kills an agent, empties its state folder, and joins and starts it again. It returns the old and the new short ID.
func (g *grid) reimage(d *daemon, class string) (old, successor string) {
	g.t.Helper()
	old = g.idOf(d).Short()
	d.kill()
	if err := os.RemoveAll(d.state); err != nil {
		g.t.Fatal(err)
	}
	g.must("gridagent", "join", "--state", d.state, g.token("--class", class))
	d.start()
	return old, g.idOf(d).Short()
}

func TestOneSuggestedCommandReplacesTheOnlyPCOfAGroup(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := emptyGrid(t, patience)
	g.coordinator.flags = append(g.coordinator.flags, "--page", "127.0.0.1:0")
	g.coordinator.start()
	g.must("gridctl", "login", g.token("--role", "submitter", "--owner", alice))
	g.addAgent(always)
	g.awaitEligible(1)
	pc := g.agents[0]
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	asOperator := func(code int, args ...string) (out output) {
		t.Helper()
		g.as(operator, func() { out = g.exits(code, "gridctl", args...) })
		return out
	}
	asOperator(0, "login", g.token("--role", "operator", "--owner", operator))
	asOperator(0, "group", "add", "finance", host, "--submitter", alice)
	g.must("gridctl", "submit", g.job("before", 2, 1000, "group: finance"), "--wait", "-d", "before-results")

	old, successor := g.reimage(pc, always)
	suggestion := regexp.MustCompile(`(?m)gridctl (replace \w+ \w+)$`)
	g.until("the inventory names the successor", func() bool { return suggestion.MatchString(asOperator(0, "nodes", "--all").stderr) })
	if list := asOperator(0, "group", "list").stdout; !regexp.MustCompile(old + ` +replaced\n`).MatchString(list) {
		t.Errorf("the group list does not show that its machine is gone:\n%s", list)
	}
	asOperator(0, "drain", host).says(t, "warning: "+host+" means "+successor, "("+successor+") is drained")
	asOperator(0, "undrain", host)
	asOperator(2, "group", "add", "finance", host, "--context=default").says(t, "run: gridctl group add finance "+successor, " --context default")
	asOperator(2, "replace", old, host, "--context=default").says(t, "run: gridctl replace "+old+" "+successor, " --context default")
	asOperator(2, "replace", host, host).says(t, "run: gridctl replace "+old+" "+successor)
	asOperator(0, "group", "add", "other", old, successor)
	asOperator(0, "group", "remove", "other", host).says(t, "("+old+") is no longer in", "("+successor+") is no longer in", "has 0 machines")

	// The new installation is not a member until an operator says so.
	early := g.must("gridctl", "submit", g.job("early", 2, 1000, "group: finance"))
	early.says(t, "warning: all machines of group finance are gone")
	command := suggestion.FindStringSubmatch(early.stderr)
	if command == nil || command[1] != "replace "+old+" "+successor {
		t.Fatalf("the submission does not suggest replacing %s by %s:\n%s", old, successor, early.stderr)
	}
	g.exits(1, "gridctl", strings.Fields(command[1])...).says(t, "replace is for operators")
	asOperator(2, "replace", successor, old).says(t, "is on, so it cannot be replaced")

	asOperator(0, strings.Fields(command[1])...).says(t, "("+successor+") is in group finance", "("+old+") is revoked", "1 confidential job cannot finish")
	asOperator(0, "group", "add", "other", host).says(t, "("+successor+") is in group other")
	if out := g.must("gridctl", "submit", g.job("after", 2, 1000, "group: finance"), "--wait", "-d", "after-results"); strings.Contains(out.stderr, "warning: group") {
		t.Errorf("the group still has a warning:\n%s", out.stderr)
	}
	if meta := g.read("after-results", "units", "000001", "meta.json"); !strings.Contains(meta, `"agent": "`+successor) {
		t.Errorf("the successor did not run the job: %s", meta)
	}

	const reason = "every machine for which it was encrypted has been revoked"
	g.exits(3, "gridctl", "wait", "early").says(t, "cannot finish: "+reason)
	for _, wait := range []string{"--wait", "--wait=false"} {
		if out := g.exits(3, "gridctl", "results", "early", wait, "-d", "early-results"); strings.Count(out.stderr, reason) != 1 || strings.Contains(out.stderr, "release") {
			t.Errorf("results %s must give the reason once, and not suggest a release:\n%s", wait, out.stderr)
		}
	}
	g.exits(1, "gridctl", "release", "early").says(t, reason)
	get := g.browse(alice)
	g.until("the web UI gives the reason", func() bool {
		_, page := get("/")
		return strings.Contains(page, reason)
	})
}
