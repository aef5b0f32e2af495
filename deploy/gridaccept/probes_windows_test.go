package main

import (
	"strings"
	"testing"
)

func TestBatchProbe(t *testing.T) {
	t.Chdir(t.TempDir())
	if got := judged(t, prober.batchFiles); got.outcome != passed {
		t.Error(got)
	}
	t.Setenv("ComSpec", `C:\absent\cmd.exe`)
	if got := judged(t, prober.batchFiles); got.outcome != warned || !strings.Contains(got.reason, "failed: run.bat: ") {
		t.Errorf("without cmd.exe: %s", got)
	}
}

func TestDesktopProbe(t *testing.T) {
	got := judged(t, prober.desktop)
	for _, want := range []string{"ok: integrity level S-1-16-", "ok: load user32.dll", `ok: window station "`, "create a hidden window"} {
		if !strings.Contains(got.reason, want) {
			t.Errorf("%q is missing: %s", want, got)
		}
	}
}
