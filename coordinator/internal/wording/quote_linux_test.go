package wording

import (
	"os/exec"
	"testing"
)

func TestShellReadsAHintedPathUnchanged(t *testing.T) {
	for _, path := range []string{"out", "my out", "d$x", "a`true`", `5" disks`, "it's $5", "a|b", "a>b", "#1", "R&D (old)"} {
		shell := exec.CommandContext(t.Context(), "sh", "-c", "printf %s "+QuotePath(path))
		shell.Dir = t.TempDir()
		if got, err := shell.Output(); err != nil || string(got) != path {
			t.Errorf("%s became %q: %v", QuotePath(path), got, err)
		}
	}
}
