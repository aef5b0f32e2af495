package e2e_test

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The first line of status, doctor and join says why a PC is locked out, and how it joins again.
func TestLockedOutAgentIsToldWhy(t *testing.T) {
	t.Parallel()
	g := newGrid(t, always, always)
	running, copied := g.agents[0], g.agents[1]
	token := g.token("--class", always)
	expectFirstLines := func(a *daemon, statusCode int, why string) {
		t.Helper()
		first := regexp.MustCompile(`\A.*` + why + `.*to join again.*gridagent join`)
		for _, text := range []string{
			g.exits(statusCode, "gridagent", "status", "--state", a.state).stdout,
			g.exits(1, "gridagent", "doctor", "--state", a.state, "--listen", "127.0.0.1:0").stdout,
			g.exits(1, "gridagent", "join", "--state", a.state, token).stderr,
		} {
			if !first.MatchString(text) || strings.Contains(text, "firewall") {
				t.Errorf("want %q in the first line, and no advice about firewalls:\n%s", why, text)
			}
		}
	}
	g.must("gridagent", "join", "--state", running.state, token).printed(t, "nothing changed")
	g.must("gridcoordinator", "revoke", g.idOf(running).Short(), "--state", g.coordinator.state)
	expectFirstLines(running, 0, "was revoked on")

	copied.stop()
	original := g.path("original")
	if err := os.CopyFS(original, os.DirFS(copied.state)); err != nil {
		t.Fatal(err)
	}
	keys, err := filepath.Glob(filepath.Join(original, "*.pem"))
	for _, key := range keys {
		err = errors.Join(err, os.Chmod(key, 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	g.must("gridagent", "leave", "--force", "--state", original)
	expectFirstLines(copied, 3, "the grid refuses the key")
	copied.start()
	g.until("the log has the reason", func() bool { return strings.Contains(copied.log(), "the grid refuses the key") })
	expectFirstLines(copied, 0, "the grid refuses the key")

	copied.stop()
	if err := os.RemoveAll(copied.state); err != nil {
		t.Fatal(err)
	}
	g.must("gridagent", "join", "--state", copied.state, token).printed(t, "^joined as")
	g.coordinator.stop()
	g.must("gridagent", "join", "--state", copied.state, token).printed(t, "nothing changed")
}
