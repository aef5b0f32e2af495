package gridtest_test

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/executor"
	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

// study is a simulation without a fixed seed. Every eighth unit draws a long run at first, and any further run draws a short one.
type study struct {
	short, long time.Duration
	drawn       sync.Map // the units that have started
}

func (s *study) run(u gridtest.Unit) gridtest.Result {
	if _, again := s.drawn.LoadOrStore(u.Number, true); again {
		return gridtest.Result{Takes: s.short, Outcome: record.Outcome{Stdout: []byte("redrawn")}}
	} else if u.Number%8 != 7 {
		return gridtest.Result{Takes: s.short, Outcome: record.Outcome{Stdout: []byte("short")}}
	}
	return gridtest.Result{Takes: s.long, Outcome: record.Outcome{Stdout: []byte("long")}}
}

func countResults(j *gridtest.Job, text string) (count uint64) {
	for _, outcome := range j.Outcomes() {
		if string(outcome.Stdout) == text {
			count++
		}
	}
	return count
}

// hasRaced reports whether the first run's length could decide between a unit's runs. It could not if the steward stopped that run before
// even a short draw could end, as when two PCs become ready together, or if it ended before any other finished run began.
func hasRaced(runs []gridtest.UnitRun, short time.Duration) bool {
	first := runs[0]
	if first.Running {
		return true
	}
	overlaps := func(r gridtest.UnitRun) bool { return !r.Ended.IsZero() && r.Started.Before(first.Stopped) }
	return first.Stopped.Sub(first.Started) >= short/2 && (first.Ended.IsZero() || slices.ContainsFunc(runs[1:], overlaps))
}

// addUnequalPCs adds healthy PCs, of which the fastest is three times as fast as the slowest.
func addUnequalPCs(g *gridtest.Grid, count, cores int) {
	for i := range count {
		m := g.Add(peer.AlwaysOn)
		m.Cores, m.Speed, m.Native = cores, 0.6*float64(1+i%3), func() error { return nil }
		m.Start()
	}
	g.AwaitPool(count)
}

func TestLongRunsReachTheResults(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		pcs, cores        int
		units             uint64
		short, long       time.Duration
		slowInstallations bool
	}{
		"one unit for each PC":    {8, 1, 8, time.Minute, 20 * time.Minute, false},
		"many units for each PC":  {3, 4, 96, 20 * time.Second, 10 * time.Minute, false},
		"a large idle pool":       {6, 16, 24, 5 * time.Second, 10 * time.Minute, false},
		"units of milliseconds":   {3, 32, 400, time.Millisecond, 2 * time.Minute, false},
		"installing takes longer": {6, 8, 24, 2 * time.Second, 5 * time.Minute, true},
	} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 0, func(g *gridtest.Grid) {
				addUnequalPCs(g, c.pcs, c.cores)
				g.Work((&study{short: c.short, long: c.long}).run)
				if c.slowInstallations { // Each lease then gets copies, and their PCs become ready at about the same time as its own.
					var installations atomic.Int64
					readyAt := time.Now().Add(3 * time.Minute)
					g.Prepare(func(*executor.Program) error {
						time.Sleep(time.Until(readyAt) + time.Duration(installations.Add(1)*5%7)*time.Second)
						return nil
					})
				}
				j := g.Submit(c.units, defaultLimits)
				awaitAccepted(g, j, c.units, 10*c.long)
				got, want := countResults(j, "long"), c.units/8
				for unit, outcome := range j.Outcomes() {
					if string(outcome.Stdout) != "redrawn" {
						continue
					}
					runs := j.Runs(unit)
					if !c.slowInstallations || hasRaced(runs, c.short) {
						t.Errorf("unit %d has its result from a second run: %+v", unit, runs)
					} else if unit%8 == 7 && runs[0].Ended.IsZero() {
						want--
					}
				}
				if t.Logf("figure: %s: %d of %d long runs are in the results, after %d starts", name, got, want, g.Started()); got != want {
					t.Error("a copy has replaced a long run")
				}
			})
		})
	}
}

func TestLongRunSurvivesAShortVisitOfItsOwner(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		addUnequalPCs(g, 3, 8)
		g.Work((&study{short: 30 * time.Minute, long: time.Hour}).run)
		j := g.Submit(8, defaultLimits)
		time.Sleep(2 * time.Minute)
		pc := j.Runs(7)[0].On
		pc.SetAllotment(agent.Allotment{})
		g.Eventually(3*time.Minute, "the frozen run gets a copy", func() bool { return len(j.Runs(7)) == 2 })
		pc.SetAllotment(agent.Allotment{Slots: 8})
		if awaitAccepted(g, j, 8, 2*time.Hour); countResults(j, "long") != 1 {
			t.Errorf("the copy has outlived its reason: %+v", j.Runs(7))
		}
	})
}

func TestSubmitterLearnsThatTheBackstopReplacedALongRun(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, isDefault := range map[string]bool{"default timeout": true, "stated timeout": false} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 0, func(g *gridtest.Grid) {
				addUnequalPCs(g, 3, 4)
				g.Work((&study{short: time.Minute, long: 20 * time.Minute}).run)
				j := g.Submit(8, defaultLimits, func(m *manifest.Manifest) { m.Timeout, m.TimeoutIsDefault = 30*time.Minute, isDefault })
				awaitAccepted(g, j, 8, time.Hour)
				for unit, outcome := range j.Outcomes() {
					replaced := unit == 7 && string(outcome.Stdout) != "long"
					told := results.NoticesOf(unit, ledger.Accepted, outcome.Stderr).Replaced.Units > 0
					if want := isDefault && unit == 7; replaced != want || told != want {
						t.Errorf("unit %d: replaced: %v; the submitter is told: %v", unit, replaced, told)
					}
				}
			})
		})
	}
}

func TestSlowPCGivesUpItsRunsOnceCopiesAreFurther(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		addUnequalPCs(g, 3, 1)
		var slow atomic.Pointer[gridtest.Machine]
		g.Work(func(u gridtest.Unit) gridtest.Result {
			if slow.CompareAndSwap(nil, u.On) {
				u.On.SlowDown(10)
			}
			return gridtest.Takes(time.Hour)(u)
		})
		j := g.Submit(1, defaultLimits)
		time.Sleep(5 * time.Minute)
		if runs := j.Runs(0); len(runs) != 2 || runs[0].Running || !runs[1].Running {
			t.Errorf("got %+v, expected that only the copy still runs", runs)
		}
	})
}
