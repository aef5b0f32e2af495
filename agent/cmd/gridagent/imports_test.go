package main

import (
	"os/exec"
	"strings"
	"testing"
)

// The agent runs on every PC, so it links only what a signed manifest needs.
func TestLinksNoReaderOfScriptsOrTables(t *testing.T) {
	if _, err := exec.LookPath("go"); err != nil {
		t.Skip("this test lists the imports with go, which a Windows test under wine lacks")
	}
	list, err := exec.CommandContext(t.Context(), "go", "list", "-deps", ".").Output()
	if err != nil || !strings.Contains(string(list), "idlegrid/jobs/manifest\n") {
		t.Fatalf("go list: %v, %s", err, list)
	}
	for _, reader := range []string{"mvdan.cc/sh/", "/excelize/", "/go-toml/", "idlegrid/jobs/environment", "idlegrid/coordinator/"} {
		if strings.Contains(string(list), reader) {
			t.Errorf("gridagent imports %s", reader)
		}
	}
}
