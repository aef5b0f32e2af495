package e2e_test

import (
	"path/filepath"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/admission"
)

func TestBrowserPanel(t *testing.T) {
	browser := newBrowser(t)
	g := emptyGrid(t, patience)
	g.put(filepath.Join(g.coordinator.state, admission.ConfigFile), "organisation: Müller & Co\n")
	g.openPage(always)
	state := g.agents[0].state
	browser.run(g, "panel.mjs", map[string]string{
		"panel": strings.TrimSpace(g.must("gridagent", "panel", "--print", "--state", state).stdout),
	}, browserActions{
		"pause": func() string { return g.must("gridagent", "pause", "--state", state).stdout },
	})
}
