package e2e_test

import (
	"strings"
	"testing"
	"time"

	"idlegrid/jobs/ledger"
	"idlegrid/jobs/testenv"
)

func (g *grid) awaitOutput(job, unit, text string) {
	g.t.Helper()
	g.until("the unit prints "+text, func() bool { return strings.Contains(g.run("gridctl", "logs", job, unit).stdout, text) })
}

func TestParallelDeliversItsOtherResultsAfterAUnitIsStopped(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := nativeGridOf(patientGrid(t, 5*time.Minute), 1)
	waiting := make(chan output, 1)
	go func() {
		defer close(waiting)
		waiting <- g.run("gridctl", "parallel", "echo start {}; sleep {}; echo end {}", ":::", "0", "3600", "1")
	}()
	g.awaitOutput("parallel", "1", "start 3600")
	if list := g.must("gridctl", "status", "parallel", "--units").stdout; !strings.Contains(list, "arg=3600") {
		t.Errorf("the list lacks the hanging unit:\n%s", list)
	}
	g.must("gridctl", "cancel", "parallel", "--unit", "1")
	out := <-waiting
	if out.says(t, ledger.StoppedText); out.code != 3 || out.stdout != "start 0\nend 0\nstart 3600\nstart 1\nend 1\n" {
		t.Errorf("got %+v", out)
	}
}

// A released agent runs the unit, and a released gridctl waits for it. The stated timeout would allow retries.
func TestStopEndsAUnitOnAReleasedAgent(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	g := emptyGridOf(t, 6*time.Minute, releasedPrograms(t, sixthRelease))
	g.coordinator.start()
	g.must("gridctl", "login", g.token("--role", "submitter", "--owner", alice))
	nativeGridOf(g, 1)
	g.submit(g.nativeJob("hangs", "sh -c 'echo started; sleep 3600'", 1, "timeout: 5h"))
	g.awaitOutput("hangs", "0", "started")
	g.upgrade()
	g.exits(1, "gridctl", "cancel", "hangs", "--unit", "0").says(t, "needs a newer gridagent")
	g.addAgent(always, "--cores", "1") // It runs no native units.
	g.awaitEligible(2)
	g.must("gridctl", "cancel", "hangs", "--unit", "0").says(t, "older gridagent")
	g.programs = releasedPrograms(t, sixthRelease)
	g.exits(3, "gridctl", "results", "hangs", "--wait").says(t, ledger.StoppedText)

	upgraded := g.agents[1] // Its state folder now has a record that the release does not know.
	g.switchTo(g.programs, upgraded)
	g.exits(3, "gridctl", "wait", "hangs")
}
