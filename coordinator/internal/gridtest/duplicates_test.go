package gridtest_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
)

// keptUnit is a job of one unit that starts on one PC and is replaced on another. Neither PC is the job's first steward.
type keptUnit struct {
	*gridtest.Job
	steward, first, second *gridtest.Machine
}

func ownerLeaves(pc *gridtest.Machine) {
	pc.SetAllotment(agent.Allotment{Slots: 1, KeepFrozen: 12 * time.Hour})
}

func ownerReturns(pc *gridtest.Machine) {
	pc.SetAllotment(agent.Allotment{GiveBack: true, KeepFrozen: 12 * time.Hour})
}

// keepUnit runs a unit for some time, and returns when it is kept frozen and its replacement has started.
func keepUnit(g *gridtest.Grid, length, ran time.Duration) keptUnit {
	addNativePCs(g, 3, 1, 8*gibibyte)
	for _, pc := range g.Agents {
		ownerReturns(pc)
	}
	g.Work(gridtest.Takes(length))
	j := g.Submit(1, defaultLimits)
	pcs := g.Agents[0].Stewards(j)
	k := keptUnit{j, pcs[0], pcs[1], pcs[2]}
	ownerLeaves(k.first)
	g.Eventually(time.Minute, "the unit starts", func() bool { return len(j.Runs(0)) == 1 })
	time.Sleep(ran)
	ownerReturns(k.first)
	ownerLeaves(k.second)
	g.Eventually(time.Minute, "its replacement starts", func() bool { return len(j.Runs(0)) == 2 })
	return k
}

func TestKeptUnitFinishesUnderANewSteward(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		k := keepUnit(g, 120*time.Minute, 110*time.Minute)
		k.steward.Stop()
		time.Sleep(10 * time.Minute)
		ownerLeaves(k.first)
		took := awaitAccepted(g, k.Job, 1, 2*time.Hour)
		if g.T.Logf("figure: a kept unit with 10 minutes left took %s", took); took > 12*time.Minute {
			g.T.Error("expected at most 12 minutes")
		}
	})
}

func TestLunchBreakDoesNotStopASteadyRun(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		k := keepUnit(g, 2*time.Hour, 40*time.Minute)
		time.Sleep(20 * time.Minute)
		ownerLeaves(k.first)
		time.Sleep(10 * time.Minute)
		k.second.SetAllotment(agent.Allotment{}) // A short freeze does not make the run less steady.
		time.Sleep(20 * time.Second)
		ownerLeaves(k.second)
		time.Sleep(50 * time.Minute)
		ownerReturns(k.first)
		awaitAccepted(g, k.Job, 1, 42*time.Minute)
	})
}

func TestDuplicateMakesRoomForAColleague(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		replacementRan, wait time.Duration
		keptSurvives         bool
	}{
		"the kept unit is further":   {5 * time.Minute, 6 * time.Minute, true},
		"the replacement is further": {25 * time.Minute, time.Minute, false},
	} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 0, func(g *gridtest.Grid) {
				k := keepUnit(g, 2*time.Hour, 20*time.Minute)
				time.Sleep(c.replacementRan)
				ownerLeaves(k.first)
				g.NewUser(peer.Submitter, "colleague").Submit(20, defaultLimits)
				g.Eventually(c.wait, "the colleague's job starts", func() bool { return g.Started() == 3 })
				if runs := k.Runs(0); len(runs) != 2 || runs[0].Running != c.keptSurvives || runs[1].Running == c.keptSurvives {
					g.T.Errorf("got %+v", runs)
				}
			})
		})
	}
}

func TestOutageLeavesOnlyTheFirstRuns(t *testing.T) {
	testenv.Nightly(t)
	t.Parallel()
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const units = 6
				g := gridtest.NewSeeded(t, seed)
				addNativePCs(g, 6, 2, 8*gibibyte)
				g.Work(gridtest.Takes(2 * time.Hour))
				j := g.Submit(units, defaultLimits)
				time.Sleep(5 * time.Minute)
				for i := range g.Agents { // The switch is down, so each PC is alone.
					g.Partition(g.Agents[i:i+1], slices.Concat(g.Agents[i+1:], []*gridtest.Machine{g.Coordinator}))
				}
				time.Sleep(3 * time.Minute)
				during := g.Running() - units
				g.Heal()
				time.Sleep(2 * time.Minute)
				if t.Logf("figure: %d of %d duplicates are left", g.Running()-units, during); during == 0 || g.Running() != units {
					t.Error("expected duplicates during the outage, and none two minutes after it")
				}
				for unit := range uint64(units) {
					if !j.Runs(unit)[0].Running {
						t.Errorf("the first run of unit %d was stopped", unit)
					}
				}
			})
		})
	}
}

func TestOnlyUnitHangsOnOnePC(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct{ usesCPUFor, within time.Duration }{
		"blocked":  {time.Minute, 18 * time.Minute},
		"spinning": {endless, 37 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 0, func(g *gridtest.Grid) {
				addNativePCs(g, 3, 1, 8*gibibyte)
				var hung atomic.Pointer[gridtest.Machine]
				g.Work(func(u gridtest.Unit) gridtest.Result {
					r := gridtest.Takes(5 * time.Minute)(u)
					if hung.CompareAndSwap(nil, u.On); hung.Load() == u.On {
						r.Takes, r.Blocks = endless, c.usesCPUFor
					}
					return r
				})
				awaitAccepted(g, g.Submit(1, defaultLimits, func(m *manifest.Manifest) { m.Timeout = 90 * time.Minute }), 1, c.within)
			})
		})
	}
}

func TestFrozenReplacementDoesNotStopTheFurthestRun(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		k := keepUnit(g, 8*time.Minute, 4*time.Minute)
		time.Sleep(time.Minute)
		k.second.SetAllotment(agent.Allotment{}) // The unit freezes, but keeps its lease.
		time.Sleep(5 * time.Minute)
		ownerLeaves(k.first)
		awaitAccepted(g, k.Job, 1, 5*time.Minute)
	})
}
