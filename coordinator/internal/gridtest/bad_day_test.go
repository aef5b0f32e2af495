package gridtest_test

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

func TestPCWhoseDiskHangsGivesUpItsRolesAndReturns(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 5, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(10 * time.Second))
		j := g.Submit(60)
		time.Sleep(15 * time.Second)
		hung := g.Coordinator.Stewards(j)[0]
		hung.HangDisk()
		g.Eventually(time.Minute, "the pool knows", func() bool { return g.Coordinator.Eligible() == 4 })
		if why := hung.Node().PublicDraining(); why != "its disk does not answer" {
			t.Errorf("operators read %q", why)
		}
		j.Await(90 * time.Second)
		j.Complete()

		hung.ReleaseDisk()
		g.Eventually(time.Minute, "the PC is back", func() bool { return g.Coordinator.Eligible() == 5 })
		next := g.Submit(20)
		if next.Await(2 * time.Minute); next.RanOn(hung) == 0 {
			t.Error("the PC runs no units after its disk has answered")
		}
	})
}

// Three PCs run a job. Two go off, and the third breaks. It is also the job's only steward.
func TestPCThatBreaksWhileAloneFailsNoUnit(t *testing.T) {
	testenv.Slow(t)
	for _, absence := range []time.Duration{time.Minute, 3 * time.Hour} {
		t.Run(absence.String(), func(t *testing.T) {
			gridtest.Run(t, 3, func(g *gridtest.Grid) {
				var isBroken atomic.Bool
				g.Work(func(u gridtest.Unit) gridtest.Result {
					if u.On == g.Agents[0] && isBroken.Load() {
						return missingLibrary(u)
					}
					return gridtest.Takes(10 * time.Second)(u)
				})
				j := g.Submit(60, func(m *manifest.Manifest) { m.Retries = 2 })
				time.Sleep(30 * time.Second)
				g.Agents[1].Stop()
				g.Agents[2].Stop()
				isBroken.Store(true)
				time.Sleep(absence)
				if s := clientStatus(g, j); s.Failed > 0 || absence > time.Minute && (!s.Undecided.Waits || s.Undecided.Error == "") {
					t.Errorf("while the PC is alone: %+v", s)
				}
				g.Agents[1].Start()
				g.Agents[2].Start()
				j.Await(10 * time.Minute)
				j.Complete()
			})
		})
	}
}

// The PC that breaks has only its own reports when it becomes the job's steward.
func TestPCThatBreaksAloneAfterAPowerCutFailsNoUnit(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 6, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(10 * time.Second))
		j := g.Submit(100)
		time.Sleep(30 * time.Second)
		cutPowerOfStewardsAndOthers(g, j, 5)
		broken := g.On()[0]
		g.Work(func(u gridtest.Unit) gridtest.Result {
			if u.On == broken {
				return missingLibrary(u)
			}
			return gridtest.Takes(10 * time.Second)(u)
		})
		started := g.Started()
		if time.Sleep(2 * time.Hour); g.Started() < started+3 {
			t.Fatal("the broken PC has not taken the job over")
		}
		for _, m := range g.Agents {
			if m != broken {
				m.Start()
			}
		}
		j.Await(10 * time.Minute)
		j.Complete()
	})
}

func TestFirstStewardThatBreaksAfterAPartitionFailsNoUnit(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 4, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Minute))
		j := g.Submit(100, func(m *manifest.Manifest) { m.Retries = 2 })
		time.Sleep(20 * time.Second)
		first := g.Coordinator.Stewards(j)[0]
		others := slices.DeleteFunc(g.On(), func(m *gridtest.Machine) bool { return m == first })
		g.Partition([]*gridtest.Machine{first}, append(slices.Clone(others), g.Coordinator))
		time.Sleep(4 * time.Minute)
		for _, m := range others {
			m.Stop()
		}
		g.Heal()
		g.Work(missingLibrary)
		time.Sleep(30 * time.Minute)
		if s := clientStatus(g, j); s.Failed > 0 || !s.Undecided.Waits {
			t.Errorf("%+v", s)
		}
	})
}

// The group's only PC restarts during the job, so it may lack reports. The absent PCs cannot have run the job.
func TestBadInputsOfAGroupOfOnePCFailWhileOtherPCsAreOff(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(func(u gridtest.Unit) gridtest.Result {
			if u.Number >= 25 {
				return missingLibrary(u)
			}
			return gridtest.Takes(10 * time.Second)(u)
		})
		changeGroup(g, true, g.Agents[0])
		leaveOnlyFirstAgentOn(g)
		j := submitToGroup(g, 30, func(m *manifest.Manifest) { m.Retries = 2 })
		time.Sleep(25 * time.Second)
		g.Agents[0].Stop()
		g.Agents[0].Start()
		time.Sleep(10 * time.Minute)
		if s := clientStatus(g, j); s.Accepted != 25 || s.Failed != 5 {
			t.Errorf("%+v", s)
		}
	})
}

// A job has 30 units. After the first ones, one PC is alone, and the units from number 15 fail there.
func TestWhichFailuresOfALonePCMakeAJobWait(t *testing.T) {
	testenv.Slow(t)
	quietExit := func(gridtest.Unit) gridtest.Result {
		return gridtest.Result{
			Takes: time.Second, Failure: jobs.Failure{Kind: jobs.FailureExit, Text: ledger.QuietExitText}, Outcome: record.Outcome{ExitCode: 1},
		}
	}
	works := gridtest.Takes(10 * time.Second)
	twoErrorsAmongMisses := func(u gridtest.Unit) gridtest.Result {
		if u.Number <= 16 {
			return missingLibrary(u)
		}
		return quietExit(u)
	}
	for name, c := range map[string]struct {
		aloneFromStart bool
		early, late    gridtest.Work // of unit 0, and of the late units
		waits          bool
	}{
		"errors":                          {false, works, missingLibrary, true},
		"errors after an early miss":      {false, quietExit, missingLibrary, true},
		"two errors among misses":         {false, works, twoErrorsAmongMisses, false},
		"misses, as of grep":              {false, works, quietExit, false},
		"errors if no other PC took part": {true, works, missingLibrary, false},
	} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 3, func(g *gridtest.Grid) {
				g.Work(func(u gridtest.Unit) gridtest.Result {
					if u.Number == 0 {
						return c.early(u)
					} else if u.Number >= 15 {
						return c.late(u)
					}
					return works(u)
				})
				if c.aloneFromStart {
					leaveOnlyFirstAgentOn(g)
				}
				j := g.Submit(30, func(m *manifest.Manifest) { m.Retries = 2 })
				time.Sleep(15 * time.Second)
				for _, m := range g.Agents[1:] {
					m.Stop()
				}
				time.Sleep(20 * time.Minute)
				if s := clientStatus(g, j); s.Undecided.Waits != c.waits || c.waits && s.Failed > 1 || !c.waits && s.Failed != 15 {
					t.Errorf("%+v", s)
				}
			})
		})
	}
}

// Twelve of twenty PCs lose power after the first round of units, among them all stewards of the job.
func TestSurvivorsOfAPowerCutKeepWorking(t *testing.T) {
	testenv.Slow(t)
	const agents, survivors, unitTime = 20, 8, 30 * time.Second
	for _, waiting := range []bool{false, true} {
		t.Run(fmt.Sprint("a command waits: ", waiting), func(t *testing.T) {
			gridtest.Run(t, agents, func(g *gridtest.Grid) {
				g.Work(gridtest.Takes(unitTime))
				j := g.Submit(gridtest.Slots * (agents + 3*survivors))
				var command sync.WaitGroup
				defer command.Wait()
				if waiting {
					command.Go(func() { j.CompleteWithin(5 * time.Minute) })
				}
				time.Sleep(unitTime + 15*time.Second)
				cutAt, started := time.Now(), g.Started()
				cutPowerOfStewardsAndOthers(g, j, agents-survivors)
				g.Eventually(50*time.Second-time.Since(cutAt), "all survivors start new units", func() bool {
					return g.Started() >= started+gridtest.Slots*survivors
				})
				t.Logf("new units after %s, done after another %s", time.Since(cutAt), j.Await(5*time.Minute))
				if waiting {
					j.Each(1, 1)
				}
			})
		})
	}
}

func cutPowerOfStewardsAndOthers(g *gridtest.Grid, j *gridtest.Job, count int) {
	victims := g.Coordinator.Stewards(j)
	for _, i := range g.Rand.Perm(len(g.Agents)) {
		if m := g.Agents[i]; len(victims) < count && !slices.Contains(victims, m) {
			victims = append(victims, m)
		}
	}
	for _, m := range victims {
		g.Net.Stop(m.IP)
	}
	var cuts sync.WaitGroup
	for _, m := range victims {
		cuts.Go(m.Cut)
	}
	cuts.Wait()
}

func TestShortOutageOfTheStewardsRepeatsNoUnit(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 8, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Minute))
		j := g.Submit(2 * 8 * gridtest.Slots)
		time.Sleep(10 * time.Second)
		stewards := g.Coordinator.Stewards(j)
		others := slices.DeleteFunc(append(g.On(), g.Coordinator), func(m *gridtest.Machine) bool { return slices.Contains(stewards, m) })
		g.Partition(stewards, others)
		g.Eventually(20*time.Second, "the stewards are excluded", func() bool {
			return !slices.ContainsFunc(others, func(m *gridtest.Machine) bool { return m.Eligible() > 8-peer.Copies })
		})
		g.Heal()
		g.Eventually(15*time.Second, "the stewards are back", func() bool {
			return !slices.ContainsFunc(others, func(m *gridtest.Machine) bool { return m.Eligible() < 8 })
		})
		j.Await(3 * time.Minute)
		j.Each(1, 1)
	})
}
