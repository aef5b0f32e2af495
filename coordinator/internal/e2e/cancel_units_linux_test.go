package e2e_test

import (
	"strings"
	"testing"
	"time"

	"idlegrid/jobs"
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
	if out.says(t, jobs.StoppedText); out.code != 3 || out.stdout != "start 0\nend 0\nstart 3600\nstart 1\nend 1\n" {
		t.Errorf("got %+v", out)
	}
}
