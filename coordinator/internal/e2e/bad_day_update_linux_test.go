package e2e_test

import (
	"errors"
	"os/exec"
	"testing"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// TestBadDayOfAnUpdate breaks a program that the units need on one PC, while the others are off for a minute.
func TestBadDayOfAnUpdate(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	t.Run("current", func(t *testing.T) {
		t.Parallel()
		breakTheLastPC(t, "", "", "").finish()
	})
	t.Run("mixed", func(t *testing.T) {
		t.Parallel()
		released := releasedPrograms(t)
		breakTheLastPC(t, released, "", released, "").finish()
	})
}

// breakTheLastPC starts an agent from each folder of programs, and a job. It returns when all PCs are on again.
func breakTheLastPC(t *testing.T, versions ...string) *sleepingJob {
	t.Helper()
	const units, unitTime, downtime = 60, 3 * time.Second, time.Minute
	p := newLANPool(t, 15*time.Minute)
	for _, programs := range versions {
		p.joinHost(programs, 1)
	}
	healthy, broken := p.agents[:len(versions)-1], p.agents[len(versions)-1]
	damageLibrary := broken.isolateMathLibrary()
	isolate := broken.on
	broken.on = func(cmd *exec.Cmd) error { return errors.Join(isolate(cmd), p.hosts[broken.name].command(cmd)) }
	p.restorePower(p.agents...)

	j := p.startSleepingJob(units, unitTime)
	j.awaitMidway(5 * unitTime)
	p.cutPower(healthy...)
	damageLibrary()
	p.wait(downtime)
	p.until("units fail on the broken PC", func() bool { return p.failedRuns(broken, j.id) > 0 })
	t.Logf("%d runs failed while the other PCs were off", p.failedRuns(broken, j.id))
	p.restorePower(healthy...)
	return j
}

// failedRuns returns the number of failed runs that an agent has reported of a job.
func (g *grid) failedRuns(a *daemon, id jobs.JobID) (count int) {
	for _, report := range g.reports(a, id) {
		for _, bundle := range report.Bundles {
			for _, unit := range bundle.Units {
				if report.Author == g.idOf(a) && unit.Failure.Failed() {
					count++
				}
			}
		}
	}
	return count
}
