package e2e_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"

	"idlegrid/jobs/testenv"
)

// printed fails the test unless standard output matches a pattern, and returns the submatches.
func (o output) printed(t testing.TB, pattern string) []string {
	t.Helper()
	match := regexp.MustCompile("(?m)" + pattern).FindStringSubmatch(o.stdout)
	if match == nil {
		t.Fatalf("standard output does not match %q:\n%s", pattern, o.stdout)
	}
	return match
}

func (g *grid) becomeOperator() {
	g.t.Helper()
	g.submitter = "operator"
	g.must("gridctl", "login", g.token("--role", "operator"))
}

// TestHundredJoinAtOnce starts 101 joins together, with one token for 100.
func TestHundredJoinAtOnce(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := newGrid(t)
	token := g.token("--class", office, "--uses", "100")
	refusals := make(chan string, 101)
	var joins sync.WaitGroup
	for i := range cap(refusals) {
		cmd := exec.CommandContext(g.ctx, g.program("gridagent"), "join", "--state", g.path(fmt.Sprint("pc", i)), token)
		joins.Go(func() {
			if out, err := cmd.CombinedOutput(); err != nil {
				refusals <- string(out)
			}
		})
	}
	joins.Wait()
	close(refusals)
	if n, first := len(refusals), <-refusals; n != 1 || !strings.Contains(first, "all of its 100 uses are taken") {
		t.Errorf("%d joins failed, the first with: %s", n, first)
	}
	g.must("gridcoordinator", "token", "list", "--state", g.coordinator.state).printed(t, `office +- +100/100 .* used$`)
	g.becomeOperator()
	g.must("gridctl", "nodes", "--all").says(t, "100 machines enrolled")
}

func TestFleetCommands(t *testing.T) {
	t.Parallel()
	g := newGrid(t, always)
	state, running := g.coordinator.state, g.idOf(g.agents[0]).Short()
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	g.exits(1, "gridctl", "nodes", "--all").says(t, "is for operators")
	g.must("gridcoordinator", "revoke", "--owner", alice, "--state", state)
	if out := g.run("gridctl", "nodes"); out.code == 0 || !strings.Contains(out.stderr, "was revoked, unless") {
		t.Errorf("a revoked user sees: %+v", out)
	}
	g.becomeOperator()
	g.until("the agent has checked in", func() bool {
		return strings.Contains(g.must("gridctl", "nodes", "--all", "-o", "json").stdout, `"sandbox": "off"`)
	})
	g.must("gridctl", "drain", strings.ToUpper(host)).says(t, "is drained")
	g.must("gridagent", "status", "--state", g.agents[0].state).printed(t, "an operator has drained this machine")

	token := g.token("--class", office, "--uses", "3")
	g.must("gridagent", "join", "--state", g.path("unstarted"), token)
	id := g.must("gridcoordinator", "token", "list", "--state", state).printed(t, `^(\w+) +agent +office +- +1/3 .* active$`)[1]
	g.must("gridcoordinator", "token", "revoke", id, "--state", state).printed(t, "after 1 of 3 uses")
	g.exits(1, "gridagent", "join", "--state", g.path("late"), token).says(t, "this token was revoked")
	g.must("gridagent", "join", "--state", g.path("unstarted"), token).printed(t, "nothing changed")

	all := g.must("gridctl", "nodes", "--all")
	all.printed(t, running+` .* always-on .* on,drained$`)
	all.printed(t, regexp.QuoteMeta(host)+` +office +`+runtime.GOOS+`/\w+ +\S\S+ +- +(no|-) +off$`)
	g.exits(2, "gridctl", "undrain", host).says(t, "matches 2 machines", running)
	g.exits(1, "gridctl", "undrain", running, "no-such-pc").says(t, "no machine has")
	g.must("gridctl", "undrain", running).says(t, "is undrained")
	g.awaitEligible(1)
	g.must("gridagent", "leave", "--state", g.agents[0].state)
	g.must("gridctl", "nodes", "--all").printed(t, `^`+running+` .* left$`)
}

// An operator finds the keys that a leaked token admitted, and removes them all.
func TestRevokeTheKeysOfAToken(t *testing.T) {
	t.Parallel()
	g := newGrid(t, always)
	state, running := g.coordinator.state, g.idOf(g.agents[0]).Short()
	leaked := g.token("--class", office, "--uses", "3", "--owner", "sales")
	for _, name := range []string{"first", "second"} {
		g.must("gridagent", "join", "--state", g.path(name), leaked)
	}
	keys := g.must("gridcoordinator", "keys", "-o", "wide", "--state", state)
	keys.printed(t, `^\w{8} +submitter +alice +- +\w{8} +\S{10} +active +- +127\.0\.0\.1 +\S{10}$`)
	id := keys.printed(t, `^\w{8} +agent +sales +\S+ +(\w{8}) +\S{10} +active +office `)[1]

	if out := g.must("gridcoordinator", "revoke", "--token", id, "--state", state).stdout; strings.Count(out, "revoked agent") != 2 {
		t.Errorf("revoke printed: %s", out)
	}
	g.exits(1, "gridagent", "join", "--state", g.path("third"), leaked).says(t, "this token was revoked")
	keys = g.must("gridcoordinator", "keys", "--state", state)
	if keys.printed(t, `^`+running+` +agent +- .* active$`); strings.Count(keys.stdout, "revoked") != 2 {
		t.Errorf("after the revocation: %s", keys.stdout)
	}
}

// TestRenumberedCoordinator moves the coordinator to the address that its name resolves to.
func TestRenumberedCoordinator(t *testing.T) {
	if runtime.GOOS == "darwin" {
		t.Skip("macOS has only one loopback address")
	}
	t.Parallel()
	g := emptyGrid(t, patience)
	g.coordinator.flags = []string{"--dns-name", "localhost"}
	g.coordinator.start()
	after := g.coordinator.addresses().Grid
	g.coordinator.kill()
	reserved, err := net.Listen("tcp", after)
	if err != nil {
		t.Fatal(err)
	}
	g.coordinator.flags = append(g.coordinator.flags, "--listen", strings.Replace(after, "127.0.0.1", "127.0.0.2", 1))
	g.coordinator.start()
	token, login := g.token("--class", always), g.token("--role", "submitter")
	a := g.daemon("gridagent", "agent")
	g.must("gridagent", "join", "--state", a.state, token)
	g.coordinator.kill()
	if err := reserved.Close(); err != nil {
		t.Fatal(err)
	}
	g.coordinator.flags = append(g.coordinator.flags, "--listen", after)
	g.coordinator.start()
	g.must("gridctl", "login", login)
	a.start()
	g.awaitEligible(1)
}

// TestReleasedAgentsAcrossRotation revokes a machine while one released agent is on and another is off. A third joins later
// with a shared token.
func TestReleasedAgentsAcrossRotation(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := releasedGrid(t, 3)
	released, upgraded, on, off := g.programs, g.agents[0], g.agents[1], g.agents[2]
	g.coordinator.flags = []string{"--dns-name", "localhost"}
	g.upgrade(g.coordinator, upgraded)
	plain, shared := g.token("--class", always), g.token("--class", always, "--uses", "2")
	off.stop()
	g.programs = released
	stolen := g.must("gridagent", "join", "--state", g.path("stolen"), plain).printed(t, `agent (\w+);`)[1]
	g.must("gridcoordinator", "revoke", stolen, "--state", g.coordinator.state)
	g.until("the upgraded agent has the new key", func() bool { return strings.Contains(upgraded.log(), "gossip_key_epoch=1") })
	late := g.daemon("gridagent", "late", on.flags...)
	g.must("gridagent", "join", "--state", late.state, shared)
	g.agents = append(g.agents, late)
	off.start()
	late.start()
	g.awaitEligible(4)
	g.programs = ""
	g.must("gridctl", "submit", g.job("mixed", 8, 1, ""), "--wait")
	g.awaitEligible(4)
}
