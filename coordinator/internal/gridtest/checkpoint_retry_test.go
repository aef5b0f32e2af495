package gridtest_test

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
)

// Every PC runs retries. The first steward crashes, so only its backup knows of the checkpoints of the retry that ran there.
func TestCheckpointsOfARetryOutliveTheStewardThatRanIt(t *testing.T) {
	testenv.Slow(t)
	const agents, warmUps = 4, 4 * gridtest.Slots // Each PC succeeds first, so that its failures count.
	gridtest.Run(t, agents, func(g *gridtest.Grid) {
		var failed sync.Map
		g.Work(func(u gridtest.Unit) gridtest.Result {
			if u.Number < warmUps {
				return gridtest.Takes(time.Minute)(u)
			}
			if _, before := failed.LoadOrStore(u.Number, true); !before {
				return missingLibrary(u)
			}
			return saves(20 * time.Minute)(u)
		})
		j := g.Submit(warmUps+agents*gridtest.Slots, saved, func(m *manifest.Manifest) { m.Retries = 2 })
		time.Sleep(10*time.Minute + 30*time.Second)
		first := g.Coordinator.Stewards(j)[0]
		runs := g.InHand(first)
		if len(runs) == 0 {
			t.Fatal("the first steward runs no unit")
		}
		unit := slices.MinFunc(runs, func(a, b gridtest.UnitRun) int { return cmp.Compare(a.Number, b.Number) }).Number
		first.Cut()
		before := len(j.Runs(unit))
		reached := j.Runs(unit)[before-1].Reached
		g.Eventually(30*time.Minute, "the unit runs elsewhere", func() bool { return len(j.Runs(unit)) > before })
		if next := j.Runs(unit)[before]; reached < 2*every || reached-next.From > every+time.Second {
			t.Errorf("the unit reached %s, and resumed from %s", reached, next.From)
		}
	})
}

// failTrial submits one unit whose first run fails after ten checkpoints, and returns its second run. The job has no retries and no
// success, so the first run is a trial, whose failure is not reported.
func failTrial(g *gridtest.Grid, failure jobs.Failure) (*gridtest.Job, gridtest.UnitRun) {
	g.T.Helper()
	var failed atomic.Bool
	g.Work(func(u gridtest.Unit) gridtest.Result {
		if failed.Swap(true) {
			return saves(20 * time.Minute)(u)
		}
		return gridtest.Result{Takes: 10*every + every/2, Saves: true, Failure: failure}
	})
	j := g.Submit(1, saved, func(m *manifest.Manifest) { m.Retries, m.Copies = 0, manifest.NoCopies })
	second, _ := goesOn(g, j, 1, 15*time.Minute)
	if first := j.Runs(0)[0]; !first.Failed || first.On == second.On {
		g.T.Fatalf("the runs are %+v", j.Runs(0))
	}
	return j, second
}

func TestUnitStartsFromTheBeginningAfterAFailedTrial(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 4, func(g *gridtest.Grid) {
		j, second := failTrial(g, jobs.Failure{Kind: jobs.FailureTrap})
		if second.From != 0 {
			t.Fatalf("the second run resumed from %s", second.From)
		}

		// The failed run's references have higher sequences. They must not displace the new ones at the backup.
		time.Sleep(3*every + every/2)
		first := g.Coordinator.Stewards(j)[0]
		first.Cut()
		if second.On != first {
			second.On.Cut()
		}
		if third, _ := goesOn(g, j, 2, 10*time.Minute); third.Of != second.ID {
			t.Errorf("the runs are %+v", j.Runs(0))
		}
	})
}

func TestUnitStartsFromTheBeginningAfterATrialExceedsAFixedMemoryLimit(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		if _, second := failTrial(g, jobs.Failure{Kind: jobs.FailureMemory}); second.From != 0 {
			t.Errorf("the second run resumed from %s", second.From)
		}
	})
}

func TestLargerPCResumesATrialThatLackedMemory(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		addNativePCs(g, 2, 1, gibibyte)
		large := g.Agents[1]
		g.Work(func(u gridtest.Unit) gridtest.Result {
			r := saves(21 * every)(u)
			r.Memory = 3 * gibibyte // after half of its time
			return r
		})
		j := g.Submit(1, defaultLimits, saved, func(m *manifest.Manifest) { m.Retries, m.Copies = 0, manifest.NoCopies })
		if first, _ := goesOn(g, j, 0, time.Minute); first.On == large {
			large = g.Agents[0]
		}
		large.SetAllotment(agent.Allotment{Slots: 1, Memory: 8 * gibibyte})
		if second, _ := goesOn(g, j, 1, 15*time.Minute); second.On != large || second.From != 10*every {
			t.Errorf("the runs are %+v", j.Runs(0))
		}
	})
}
