package e2e_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"idlegrid/coordinator/internal/admission"
	"idlegrid/jobs/testenv"
)

// holdMemory returns a shell line that keeps so many MiB in memory for a few seconds, and then prints the number of bytes.
func holdMemory(mebibytes int) string {
	return fmt.Sprintf("dd if=/dev/zero bs=%dM count=1 iflag=fullblock status=none | (head -c 1; sleep 6; cat) | wc -c", mebibytes)
}

func TestLongAndLargeUnitsNeedNoOption(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	g := nativeGridOf(patientGrid(t, 15*time.Minute), 2)
	if out := g.must("gridctl", "parallel", ":::", "sleep 660; echo slept", holdMemory(1536)); out.stdout != "slept\n1610612736\n" {
		t.Errorf("got %q\n%s", out.stdout, out.stderr)
	}
}

func TestDefaultLimitsEndAtTheGridsMaximums(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	g := emptyGrid(t, 6*time.Minute)
	g.put(filepath.Join(g.coordinator.state, admission.ConfigFile), "max_memory_mib: 1200\nmax_timeout_minutes: 1\n")
	g.coordinator.start()
	g.must("gridctl", "login", g.token("--role", "submitter", "--owner", alice))
	nativeGridOf(g, 1)
	g.put(g.path("limits.sh"), fmt.Sprintf("case $1 in 0) %s;; 1) %s;; 2) sleep 3600;; esac", holdMemory(1100), holdMemory(1250)))
	out := g.exits(3, "gridctl", "submit", g.nativeJob("limits", "sh limits.sh ${unit}", 3, "retries: 0"), "--wait", "-d", "results")
	if got := g.read("results", "units", "000000", "stdout"); got != "1153433600\n" {
		t.Errorf("the unit that fits printed %q", got)
	}
	if strings.Contains(out.stderr, "--memory") || strings.Contains(out.stderr, "--unit-timeout") {
		t.Errorf("the hint exceeds the grid's maximums: %s", out.stderr)
	}
	failures := g.run("gridctl", "logs", "limits", "--failed")
	for _, want := range []string{"1200 MiB of memory, which is this grid's maximum", "1m0s, which is this grid's maximum"} {
		if !strings.Contains(failures.stdout+failures.stderr, want) {
			t.Errorf("expected %q in %+v", want, failures)
		}
	}
}

func TestQuickJobPausesALongUnit(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := nativeGridOf(patientGrid(t, 5*time.Minute), 1)
	g.submit(g.nativeJob("long", "sh -c 'echo started; sleep 3600'", 9))
	g.until("the long unit runs", func() bool { return strings.Contains(g.run("gridctl", "logs", "long", "0").stdout, "started") })
	if out := g.must("gridctl", "parallel", "echo", ":::", "quick"); out.stdout != "quick\n" {
		t.Errorf("got %q", out.stdout)
	}
	if log := g.agents[0].log(); !strings.Contains(log, "pausing a unit") || strings.Contains(log, "unit failed") {
		t.Errorf("the agent's log:\n%s", log)
	}
}
