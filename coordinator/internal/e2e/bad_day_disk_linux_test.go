package e2e_test

import (
	"encoding/json"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"idlegrid/jobs/testenv"
)

// TestBadDayOfADisk compares a job whose first steward's disk hangs with the same job whose first steward crashes.
func TestBadDayOfADisk(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	const (
		agents, unitsEach = 6, 12
		unitTime          = 5 * time.Second
		faultAfter        = 15 * time.Second
		// noticedWithin is no target. It only keeps a failing test from waiting until its time is up.
		noticedWithin = 5 * time.Minute
	)
	needPrograms(t, "strace")
	p, f := newLANPool(t, 30*time.Minute), &figures{}
	p.startAgents(agents, "")
	defer f.print()
	start := func() (j *sleepingJob, firstSteward *daemon) {
		j = p.startSleepingJob(agents*unitsEach, unitTime)
		j.awaitMidway(faultAfter)
		return j, p.stewardsOf(j.id)[0]
	}

	j, steward := start()
	p.cutPower(steward)
	crashed := j.finish()
	p.restorePower(steward)

	j, steward = start()
	release, began := steward.hangSyncs(), time.Now()
	p.until("gridctl nodes names the PC", func() bool { return p.isListedAsDraining(steward) || time.Since(began) > noticedWithin })
	noticed := time.Since(began)
	hung := j.finish()
	f.add("A job whose first steward's disk hangs, relative to that PC's crash", "%.2f (%.0f s and %.0f s)",
		hung.Seconds()/crashed.Seconds(), hung.Seconds(), crashed.Seconds())
	if !p.isListedAsDraining(steward) {
		t.Fatalf("gridctl nodes does not show that %s has given up its roles", steward.name)
	}
	f.add("The same: time until gridctl nodes names the PC", "%.0f s", noticed.Seconds())
	p.until("the coordinator's status names the PC", func() bool {
		return strings.Contains(p.must("gridcoordinator", "status", "--state", p.coordinator.state).stdout, p.idOf(steward).Short()+") cannot write")
	})
	if reason := p.agentStatus(steward).Draining; !strings.Contains(reason, "disk") {
		t.Errorf("the PC's status does not blame its disk: %q", reason)
	}

	release()
	began = time.Now()
	p.awaitEligible(agents)
	f.add("The same: time until the PC is back, once its disk answers", "%.0f s", time.Since(began).Seconds())
	j = p.startSleepingJob(agents*3, unitTime)
	j.finish()
	if !p.hasRun(steward, j.id) {
		t.Errorf("%s runs no units after its disk has recovered", steward.name)
	}
}

// hangSyncs blocks a daemon's calls that sync files, until release is called. Its other calls keep working.
func (d *daemon) hangSyncs() (release func()) {
	const calls = "fsync,fdatasync,syncfs"
	pid, trace := d.cmd.Process.Pid, d.g.path(d.name+".strace")
	strace := exec.Command("strace", "--attach", strconv.Itoa(pid), "--follow-forks", "--detach-on", "execve", "--output", trace,
		"--quiet=attach", "--trace", calls, "--inject", calls+":delay_enter=3600s")
	strace.Stderr = d.g.t.Output()
	d.g.spawn(strace)
	d.g.until("a sync of "+d.name+" hangs", func() bool { return strings.Contains(d.g.readProc(trace), "sync") })
	return func() { d.g.killProcess(strace.Process) }
}

func (g *grid) isListedAsDraining(a *daemon) bool {
	g.t.Helper()
	type machine struct{ ID, State string }
	var machines []machine
	if err := json.Unmarshal([]byte(g.must("gridctl", "nodes", "-o", "json").stdout), &machines); err != nil {
		g.t.Fatal(err)
	}
	return slices.Contains(machines, machine{ID: a.addresses().ID, State: "draining"})
}
