package gridtest_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
)

const (
	gibibyte = 1 << 30
	endless  = 1000 * time.Hour
)

// defaultSettings gives a job the scheduling settings of a job.yaml that states none.
func defaultSettings(m *manifest.Manifest) {
	m.Timeout, m.TimeoutIsDefault, m.Retries, m.MaxFailures = manifest.MaxTimeout, true, 2, manifest.HoldIfFirstFail
	keptTwoWeeks(m)
}

// defaultLimits makes a job like a job.yaml with a command and no limits.
func defaultLimits(m *manifest.Manifest) {
	nativeJob(0, gibibyte)(m)
	defaultSettings(m)
	m.MemoryCeiling = 64 * gibibyte
}

// addNativePCs adds machines that each offer so many cores and bytes.
func addNativePCs(g *gridtest.Grid, count, cores int, memory uint64) {
	for range count {
		m := g.Add(peer.AlwaysOn)
		m.Cores, m.Native = cores, func() error { return nil }
		m.Start()
	}
	g.AwaitPool(len(g.Agents))
	time.Sleep(time.Second) // The agents' own first offers would replace ours.
	for _, m := range g.Agents[len(g.Agents)-count:] {
		m.SetAllotment(agent.Allotment{Slots: cores, Memory: memory})
	}
}

func needsMemory(takes time.Duration, bytes func(unit uint64) uint64) gridtest.Work {
	return func(u gridtest.Unit) gridtest.Result {
		r := gridtest.Takes(takes)(u)
		r.Memory = bytes(u.Number)
		return r
	}
}

func failedRunsOn(j *gridtest.Job, on ...*gridtest.Machine) (failed int) {
	for unit := range j.Manifest.Units {
		for _, r := range j.Runs(unit) {
			if r.Failed && slices.Contains(on, r.On) {
				failed++
			}
		}
	}
	return failed
}

func awaitAccepted(g *gridtest.Grid, j *gridtest.Job, want uint64, within time.Duration) time.Duration {
	g.T.Helper()
	began := time.Now()
	for time.Since(began) < within && !j.Done() {
		time.Sleep(5 * time.Second)
	}
	if !j.Done() || j.Accepted() != want {
		g.T.Fatalf("%d units are accepted after %s, expected the job to end with %d", j.Accepted(), time.Since(began), want)
	}
	return time.Since(began)
}

func TestLongUnitsNeedNoTimeout(t *testing.T) {
	testenv.Nightly(t)
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		addNativePCs(g, 10, 2, 8*gibibyte)
		var times [100]time.Duration
		var useful time.Duration
		random := rand.New(rand.NewPCG(1, 2))
		for i := range times {
			times[i] = time.Duration(float64(8*time.Minute) * math.Exp(0.7*random.NormFloat64()))
			useful += times[i]
		}
		g.Work(func(u gridtest.Unit) gridtest.Result { return gridtest.Takes(times[u.Number])(u) })
		j := g.Submit(100, defaultLimits)
		took := awaitAccepted(g, j, 100, 3*time.Hour)
		time.Sleep(time.Minute)
		var used time.Duration
		for _, m := range g.Agents {
			used += m.Computed()
		}
		wasted := 1 - useful.Seconds()/used.Seconds()
		if g.T.Logf("100 units were accepted in %s, and %.1f %% of the CPU time was wasted", took, 100*wasted); wasted > 0.10 {
			g.T.Error("expected at most 10 %")
		}
	})
}

func TestLongUnitsLearnTheirMemory(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		const pcs, cores = 10, 8
		addNativePCs(g, pcs, cores, 8*gibibyte)
		g.Work(needsMemory(time.Minute, func(uint64) uint64 { return 3 * gibibyte }))
		j := g.Submit(200, defaultLimits)
		time.Sleep(3 * time.Minute)
		if running := g.Running(); running > 2*pcs {
			g.T.Errorf("%d units of 3 GiB run on %d PCs that offer 8 GiB", running, pcs)
		}
		awaitAccepted(g, j, 200, 12*time.Minute)
		killed := failedRunsOn(j, g.Agents...)
		if g.T.Logf("200 units were accepted, and %d runs were killed in %d slots", killed, pcs*cores); killed > 2*pcs*cores {
			g.T.Error("expected at most two for each slot")
		}
	})
}

func TestLatePCStartsWithTheLearnedMemory(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		addNativePCs(g, 2, 4, 8*gibibyte)
		late := g.Agents[1]
		late.SetAllotment(agent.Allotment{})
		g.Work(needsMemory(time.Minute, func(uint64) uint64 { return 3 * gibibyte }))
		j := g.Submit(20, defaultLimits)
		time.Sleep(3 * time.Minute)
		late.SetAllotment(agent.Allotment{Slots: 4, Memory: 7900 << 20})
		awaitAccepted(g, j, 20, 10*time.Minute)
		if j.RanOn(late) == 0 || failedRunsOn(j, late) > 0 {
			g.T.Errorf("%d of the late PC's %d runs were killed", failedRunsOn(j, late), j.RanOn(late))
		}
	})
}

// One unit fits only the large PC, and one fits none.
func TestLargeUnitFindsTheLargePC(t *testing.T) {
	testenv.Slow(t)
	for name, retries := range map[string]uint32{"no retries": 0, "two retries": 2} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 0, func(g *gridtest.Grid) {
				addNativePCs(g, 4, 4, 4*gibibyte)
				addNativePCs(g, 1, 2, 16*gibibyte)
				needs := map[uint64]uint64{40: 10 * gibibyte, 50: 100 * gibibyte}
				g.Work(needsMemory(30*time.Second, func(unit uint64) uint64 { return max(gibibyte/4, needs[unit]) }))
				j := g.Submit(200, defaultLimits, func(m *manifest.Manifest) { m.Retries = retries })
				awaitAccepted(g, j, 199, 20*time.Minute)
				if killed := failedRunsOn(j, g.Agents...); killed > 20 {
					g.T.Errorf("%d runs were killed for two large units", killed)
				}
			})
		})
	}
}

func TestFewLargeUnitsDoNotThrottleTheirJob(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		addNativePCs(g, 3, 8, 7900<<20)
		g.Work(func(u gridtest.Unit) gridtest.Result {
			r := gridtest.Takes(time.Minute + time.Duration(u.Number*37%30)*time.Second)(u)
			if r.Memory = 200 << 20; u.Number%50 == 3 {
				r.Takes, r.Memory = 10*time.Second, 5*gibibyte
			}
			return r
		})
		awaitAccepted(g, g.Submit(150, defaultLimits), 150, 13*time.Minute) // The small units alone take ten minutes.
	})
}

func TestWaitingLargeUnitDoesNotBlockSmallOnes(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		addNativePCs(g, 2, 4, 8*gibibyte)
		g.Work(func(u gridtest.Unit) gridtest.Result {
			r := gridtest.Takes(20 * time.Second)(u)
			switch r.Memory = 200 << 20; u.Number {
			case 0, 4: // one on each PC
				r.Takes = time.Hour
			case 20:
				r.Memory = 5 * gibibyte
			}
			return r
		})
		j := g.Submit(30, defaultLimits, func(m *manifest.Manifest) { m.Copies = manifest.NoCopies })
		time.Sleep(5 * time.Minute)
		if j.Accepted() != 27 {
			g.T.Fatalf("%d units are accepted, expected all but the long ones and the large one", j.Accepted())
		}
		j.Runs(0)[0].On.SetAllotment(agent.Allotment{GiveBack: true})
		g.Eventually(time.Minute, "the released unit starts on the other PC", func() bool { return len(j.Runs(0)) == 2 })
	})
}

func TestEndlessLoopRunsOnceToTheGridsMaximum(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		addNativePCs(g, 4, 2, 8*gibibyte)
		g.Work(func(u gridtest.Unit) gridtest.Result {
			if u.Number == 12 {
				return gridtest.Takes(endless)(u)
			}
			return gridtest.Takes(10 * time.Second)(u)
		})
		j := g.Submit(20, defaultLimits, func(m *manifest.Manifest) { m.Timeout = 30 * time.Minute })
		awaitAccepted(g, j, 19, 32*time.Minute)
		if time.Sleep(time.Minute); len(j.Runs(12)) != 2 || g.Running() != 0 {
			g.T.Errorf("it started %d times and still takes %d slots, expected one run and one backstop", len(j.Runs(12)), g.Running())
		}
	})
}

func TestNightLongUnitsWakeAllPCs(t *testing.T) {
	testenv.Slow(t)
	for name, quickUnits := range map[string]uint64{"all are long": 0, "the first ones exit at once": 3} {
		t.Run(name, func(t *testing.T) {
			runNight(t, func(t *testing.T, o *nightOffice) {
				const pcs = 6
				o.addStoringAgent()
				o.addPCs(pcs, homeSubnet, wakePolicy)
				o.goHome(time.Minute)
				o.Work(func(u gridtest.Unit) gridtest.Result {
					if u.Number < quickUnits {
						return gridtest.Takes(time.Second)(u)
					}
					return gridtest.Takes(2 * time.Hour)(u)
				})
				o.Submit(100, defaultSettings)
				t.Log(o.until(3*time.Minute, "all PCs work", func() bool { return o.Running() == pcs*gridtest.Slots }))
			})
		})
	}
}

// fillWithLongUnits fills three PCs of 16 GiB with a colleague's job. Units that start later take another time.
func fillWithLongUnits(g *gridtest.Grid, units uint64, each, later time.Duration) *gridtest.Job {
	addNativePCs(g, 3, 8, 7900<<20)
	g.Work(needsMemory(each, func(uint64) uint64 { return gibibyte / 2 }))
	long := g.NewUser(peer.Submitter, "colleague").Submit(units, defaultLimits)
	time.Sleep(time.Minute)
	g.Work(gridtest.Takes(later))
	return long
}

func expectSingleRuns(g *gridtest.Grid, j *gridtest.Job) {
	g.T.Helper()
	for unit := range j.Manifest.Units {
		if runs := j.Runs(unit); len(runs) != 1 {
			g.T.Errorf("unit %d started %d times", unit, len(runs))
		}
	}
}

func TestLongUnitsPauseForAQuickJob(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		long := fillWithLongUnits(g, 21, time.Hour, 5*time.Second)
		var slowest time.Duration
		for range 12 { // Finished jobs that are not sealed must not hide the next one.
			submitted := time.Now()
			quick := g.Submit(1, defaultLimits)
			awaitAccepted(g, quick, 1, time.Minute)
			slowest = max(slowest, quick.Runs(0)[0].Started.Sub(submitted))
		}
		if g.T.Logf("quick jobs started within %s", slowest); slowest > 10*time.Second {
			g.T.Error("expected at most 10 s")
		}
		awaitAccepted(g, g.Submit(8, defaultLimits), 8, time.Minute)
		awaitAccepted(g, long, 21, time.Hour)
		expectSingleRuns(g, long)
	})
}

func TestSmallJobWithALongUnitPausesOthersOnce(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		long := fillWithLongUnits(g, 100, 15*time.Minute, 10*time.Minute)
		small := g.Submit(1, defaultLimits)
		awaitAccepted(g, small, 1, 25*time.Minute)
		if runs := small.Runs(0); len(runs) != 2 || runs[0].Reached > 5*time.Minute {
			g.T.Errorf("expected one run within the allowance and one in the next free slot, got %+v", runs)
		}
		if long.Accepted() < 21 {
			g.T.Errorf("only %d of the first long units have finished", long.Accepted())
		}
	})
}

func TestOwnerReturnsDuringAPause(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		long := fillWithLongUnits(g, 21, 5*time.Minute, 20*time.Second)
		quick := g.Submit(1, defaultLimits)
		g.Eventually(10*time.Second, "the quick job starts", func() bool { return len(quick.Runs(0)) > 0 })
		pc := quick.Runs(0)[0].On
		pc.SetAllotment(agent.Allotment{Memory: 4 * gibibyte})
		before := pc.Computed()
		awaitAccepted(g, quick, 1, time.Minute)
		if pc.Computed() != before {
			g.T.Error("a unit ran while the owner was present")
		}
		pc.SetAllotment(agent.Allotment{Slots: 8, Memory: 7900 << 20})
		awaitAccepted(g, long, 21, 6*time.Minute)
		expectSingleRuns(g, long)
	})
}
