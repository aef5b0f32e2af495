package gridtest_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/executor"
	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// byProgram lets the units of some programs take their own time, and all others the usual one.
func byProgram(usual time.Duration, programs map[string]time.Duration) gridtest.Work {
	times := map[jobs.Digest]time.Duration{}
	for program, takes := range programs {
		times[jobs.DigestOf([]byte(program))] = takes
	}
	return func(u gridtest.Unit) gridtest.Result {
		if takes, ok := times[u.Program]; ok {
			return gridtest.Takes(takes)(u)
		}
		return gridtest.Takes(usual)(u)
	}
}

func loadsIn(g *gridtest.Grid, d time.Duration) {
	g.Prepare(func(*executor.Program) error {
		time.Sleep(d)
		return nil
	})
}

// timeUsed returns how long the finished units of some jobs ran.
func timeUsed(all ...*gridtest.Job) (used time.Duration) {
	for _, j := range all {
		for unit := range j.Manifest.Units {
			for _, r := range j.Ran(unit) {
				used += r.Ended.Sub(r.Started)
			}
		}
	}
	return used
}

// An agent leases a job's only unit, and while it loads the program, that of a job with an earlier turn. Another agent is idle.
func TestDisplacedUnitMovesToAnIdleAgent(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		const load = 5 * time.Second
		g.Agents[0].SetAllotment(agent.Allotment{Slots: 1})
		g.Agents[1].SetAllotment(agent.Allotment{})
		g.Work(gridtest.Takes(time.Minute))
		g.Submit(1).Await(2 * time.Minute)
		loadsIn(g, load)

		first := g.Submit(1)
		time.Sleep(2 * time.Second)
		second := g.NewUser(peer.Submitter, "bob").Submit(1)
		time.Sleep(time.Second)
		g.Agents[0].SetAllotment(agent.Allotment{Slots: 1}) // Any event makes the agent ask again, if it asked before the steward was ready.
		time.Sleep(time.Second)
		g.Agents[1].SetAllotment(agent.Allotment{Slots: 1})
		took := g.Eventually(time.Minute, "both units run", func() bool { return g.Running() == 2 })
		if t.Logf("figure: both units run after %s", took); took > load+2*time.Second {
			t.Error("a unit waited beside an idle agent")
		}
		for _, j := range []*gridtest.Job{first, second} {
			j.Await(2 * time.Minute)
			j.Each(1, 1)
		}
	})
}

// In each round, three people submit a one-unit job at the same time to three idle one-core agents.
func TestSimultaneousJobsSpreadOverIdleAgents(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		for _, m := range g.Agents {
			m.SetAllotment(agent.Allotment{Slots: 1})
		}
		g.Work(gridtest.Takes(30 * time.Second))
		loadsIn(g, 300*time.Millisecond)
		users := []*gridtest.User{g.User, g.NewUser(peer.Submitter, "bob"), g.NewUser(peer.Submitter, "carol")}
		var waits []time.Duration
		for round := range 12 {
			var submits sync.WaitGroup
			for i, u := range users {
				submits.Go(func() { u.SubmitProgram(fmt.Append(nil, round, i), 1, withoutCopies) })
			}
			submits.Wait()
			waits = append(waits, g.Eventually(time.Minute, "all units run", func() bool { return g.Running() == len(users) }))
			time.Sleep(40 * time.Second)
		}
		if t.Logf("figure: all units run after %v", waits); slices.Max(waits) > 3*time.Second {
			t.Error("a unit waited beside an idle agent")
		}
	})
}

// An agent leases its next unit just before the running one should end, but that one takes much longer.
func TestUnitBehindAnOverdueRunMovesToAnIdleAgent(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		g.Agents[0].SetAllotment(agent.Allotment{Slots: 1})
		g.Agents[1].SetAllotment(agent.Allotment{})
		g.Work(func(u gridtest.Unit) gridtest.Result {
			if u.Number == 1 {
				return gridtest.Takes(time.Minute)(u)
			}
			return gridtest.Takes(4 * time.Second)(u)
		})
		j := g.Submit(3, withoutCopies)
		time.Sleep(8 * time.Second)
		g.Agents[1].SetAllotment(agent.Allotment{Slots: 1})
		took := g.Eventually(time.Minute, "the last unit runs", func() bool { return len(j.Runs(2)) > 0 })
		if t.Logf("figure: the last unit runs after %s", took); took > 2*time.Second {
			t.Error("a unit waited beside an idle agent")
		}
		j.Await(2 * time.Minute)
		j.Each(1, 1)
	})
}

// Alice has had the pool for two hours. Now Bob's units fill it, and she submits another job.
func TestHeavyUsersFirstUnitsGetTheNextFreeCores(t *testing.T) {
	testenv.Nightly(t)
	gridtest.Long(t)
	for name, test := range map[string]struct {
		units uint64
		load  time.Duration
	}{
		"one unit":       {1, 0},
		"four units":     {4, 0},
		"a slow program": {1, 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 2, func(g *gridtest.Grid) {
				const bobsUnit = 5 * time.Minute
				g.Work(byProgram(10*time.Second, map[string]time.Duration{"heavy": 2 * time.Hour, "bob": bobsUnit}))
				g.User.SubmitProgram([]byte("heavy"), 2*gridtest.Slots).Await(3 * time.Hour)
				g.NewUser(peer.Submitter, "bob").SubmitProgram([]byte("bob"), 1000)
				time.Sleep(2*bobsUnit - time.Minute)
				loadsIn(g, test.load)

				j := g.Submit(test.units)
				took := g.Eventually(3*time.Hour, "the first units are done", func() bool { return j.Accepted() >= test.units })
				if t.Logf("figure: %d units are done after %s", test.units, took.Round(time.Second)); took > 2*time.Minute {
					t.Error("the next cores were free after a minute")
				}
			})
		})
	}
}

// Alice has had the pool for two hours, and now submits more units of two hours while Bob's short ones fill it.
func TestHeavyUsersLongUnitsDoNotTakeThePool(t *testing.T) {
	testenv.Slow(t)
	gridtest.Long(t)
	for units, bobsShare := range map[uint64]float64{8: 0.5, 100: 1} {
		t.Run(fmt.Sprint(units, " units"), func(t *testing.T) {
			gridtest.Run(t, 2, func(g *gridtest.Grid) {
				const bobsUnit, period = 30 * time.Second, 20 * time.Minute
				g.Work(byProgram(2*time.Hour, map[string]time.Duration{"bob": bobsUnit}))
				g.Submit(2 * gridtest.Slots).Await(3 * time.Hour)
				bob := g.NewUser(peer.Submitter, "bob").SubmitProgram([]byte("bob"), 1000)
				time.Sleep(130 * time.Second)
				g.Submit(units)
				before := bob.Accepted()
				time.Sleep(period)
				if share := float64(bob.Accepted()-before) / float64(2*gridtest.Slots*period/bobsUnit); share < 0.9*bobsShare {
					t.Errorf("Bob got %.2f of the pool, expected %.2f", share, bobsShare)
				}
			})
		})
	}
}

// Alice always has one-unit jobs waiting, and never seals them. Bob has one large job.
func TestFairShareAgainstAStreamOfTinyJobs(t *testing.T) {
	testenv.Slow(t)
	gridtest.Long(t)
	for name, test := range map[string]struct {
		unit, period time.Duration
	}{
		"units shorter than a turn": {1900 * time.Millisecond, 5 * time.Minute},
		"units of half a minute":    {30 * time.Second, time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 1, func(g *gridtest.Grid) {
				g.Agents[0].SetAllotment(agent.Allotment{Slots: 1})
				g.Work(byProgram(test.unit, map[string]time.Duration{"bob": 2 * time.Second}))
				large := g.NewUser(peer.Submitter, "bob").SubmitProgram([]byte("bob"), 2000)
				var tiny []*gridtest.Job
				for end := time.Now().Add(test.period); time.Now().Before(end); time.Sleep(time.Second) {
					for len(tiny) < 3 || len(tiny[len(tiny)-3].Runs(0)) > 0 {
						tiny = append(tiny, g.Submit(1))
					}
				}
				alice, bob := timeUsed(tiny...), timeUsed(large)
				t.Logf("figure: the tiny jobs got %s, and the large one %s", alice.Round(time.Second), bob.Round(time.Second))
				if alice+bob < test.period*9/10 || (alice-bob).Abs() > max(alice, bob)/10 {
					t.Error("the shares differ by more than 10 %, or the core was idle")
				}
			})
		})
	}
}

// A small job's units are released if they get no slot. They must not miss every slot of a large job, whatever its units' length.
func TestSmallJobGetsASlotBetweenUnitsOfAnyLength(t *testing.T) {
	for _, unit := range []time.Duration{200 * time.Millisecond, 700 * time.Millisecond, 3 * time.Second, 9 * time.Second} {
		for _, load := range []time.Duration{0, 3 * time.Second} {
			t.Run(fmt.Sprint(unit, " loads in ", load), func(t *testing.T) {
				gridtest.Run(t, 1, func(g *gridtest.Grid) {
					g.Work(gridtest.Takes(unit))
					g.Submit(2000, inBundlesOf(1000))
					time.Sleep(3*unit + unit/2)
					loadsIn(g, load)
					j := g.NewUser(peer.Submitter, "bob").Submit(1)
					g.Eventually(2*unit+load+2*time.Second, "the small job runs", func() bool { return len(j.Runs(0)) > 0 })
				})
			})
		}
	}
}

// Each job is submitted when the result of the one before it has been downloaded, and that job has been sealed.
func TestSlowLinksOneUnitJobsInARow(t *testing.T) {
	testenv.Nightly(t)
	gridtest.Long(t)
	const count, unit, mostDelay = 300, time.Second, 3 * time.Second
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(unit))
		sealer, err := g.User.Connect()
		if err != nil {
			g.T.Fatal(err)
		}
		defer sealer.Close()
		var delays []time.Duration
		for range count {
			began, j := time.Now(), g.Submit(1)
			j.Await(10 * time.Minute)
			j.Complete()
			delays = append(delays, time.Since(began)-unit)
			job, err := sealer.Jobs.FindJob(g.T.Context(), j.ID.String())
			if err == nil {
				_, err = whole(sealer, job).Seal(g.T.Context())
			}
			if err != nil {
				g.T.Fatal(err)
			}
		}
		slowest := slices.Max(delays)
		position := slices.Index(delays, slowest) + 1
		slices.Sort(delays)
		t.Logf("figure: from submission to result, %d jobs take longer than their unit by %s (median) to %s (job %d)",
			count, delays[count/2].Round(time.Millisecond), slowest.Round(time.Millisecond), position)
		if slowest > mostDelay {
			t.Errorf("expected at most %s", mostDelay)
		}
	})
}
