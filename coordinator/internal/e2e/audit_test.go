package e2e_test

import (
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

// TestAuditWithReleasedAgents upgrades only the coordinator, and asks its audit log who did what and where a job ran.
func TestAuditWithReleasedAgents(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := releasedGrid(t, 2)
	released, state := g.programs, g.coordinator.state
	audit := func(filter ...string) output {
		g.programs = ""
		return g.must("gridcoordinator", append([]string{"audit", "--state", state}, filter...)...)
	}
	g.must("gridctl", "submit", g.job("before", 40, 100e6, "bundle: 1"), "--wait")
	g.upgrade(g.coordinator)
	audit("--job", "before").printed(t, `"event":"submit","by":\{"key":"\w{64}","role":"submitter","owner":"alice"\}`)

	token := g.token("--role", "submitter", "--owner", "bob")
	g.programs = released
	g.as("bob", func() {
		g.must("gridctl", "login", token)
		g.submit(g.job("endless", 10_000, 300e6, "bundle: 1"))
		g.must("gridctl", "cancel", "endless")
	})
	g.programs = ""
	g.must("gridcoordinator", "revoke", "--state", state, "--owner", "bob", "--reason", "has left")
	ofBob := audit("--who", "bob")
	for _, want := range []string{
		`"event":"token_create","by":\{"role":"administrator","user":"[^"]+"\},"target":\{"role":"submitter","owner":"bob"\},"token":"\w+","uses":1`,
		`"event":"enrol","by":\{"key":"\w{64}","role":"submitter","owner":"bob"\},"address":"127\.`,
		`"event":"submit","by":\{[^}]+"bob"\},"address":"127\..*"name":"endless"`,
		`"event":"cancel","by":\{[^}]+"bob"\}.*"name":"endless"`,
		`"event":"revoke","by":\{"role":"administrator","user":"[^"]+"\},"target":\{[^}]+"bob"\},"reason":"has left"`,
	} {
		ofBob.printed(t, want)
	}
	if strings.Contains(audit().stdout+g.coordinator.log(), strings.TrimSpace(token)) || !strings.Contains(g.coordinator.log(), "token_create") {
		t.Error("a log has the token itself, or the normal log lacks its event")
	}

	g.until("the job's machines are logged", func() bool { return audit("--job", "before", "--event", "ran").stdout != "" })
	for _, a := range g.agents {
		audit("--job", "before", "--event", "ran").printed(t, `"key":"`+g.idOf(a).String()+`"[^}]*"units":[1-9]`)
	}
}
