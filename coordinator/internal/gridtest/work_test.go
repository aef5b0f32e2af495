package gridtest_test

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/executor"
	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
)

// TestP3EachUnitRunsOnce: with no faults and unchanged membership each unit runs exactly once. It also holds that
// slots do not wait: the ideal is units x time / slots.
func TestP3EachUnitRunsOnce(t *testing.T) {
	for _, agents := range []int{1, 2, 3} {
		t.Run(fmt.Sprint(agents, " agents"), func(t *testing.T) {
			gridtest.Run(t, agents, func(g *gridtest.Grid) {
				const units, takes = 200, 100 * time.Millisecond
				j := g.Submit(units)
				took := j.Await(time.Minute)
				j.Each(1, 1)
				if ideal := units * takes / time.Duration(agents*gridtest.Slots); took > ideal+time.Second {
					t.Errorf("took %s, the slots alone need %s", took, ideal)
				}
				for _, m := range g.Agents {
					if c := j.Counts(m); c.Accepted != units || c.Failed+c.Differs != 0 {
						t.Errorf("%s counts %+v", m.IP, c)
					}
					if n := j.RanOn(m); n < units/agents*2/3 {
						t.Errorf("%s ran %d of %d units", m.IP, n, units)
					}
				}
				j.Complete()
			})
		})
	}
}

func TestBundlesAndShards(t *testing.T) {
	testenv.Slow(t)
	gridtest.Long(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Millisecond))
		bundled := g.Submit(1000, func(m *manifest.Manifest) { m.Bundle = 7 })
		bundled.Await(time.Minute)
		bundled.Each(1, 1)
		sharded := g.Submit(manifest.ShardBundles + 10)
		sharded.Await(5 * time.Minute)
		sharded.Each(1, 1)
	})
}

// TestLongUnits holds that leases live as long as their units run, and that nobody hoards: six units of ten
// minutes on six slots take ten minutes.
func TestLongUnits(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		const takes = 10 * time.Minute
		g.Work(gridtest.Takes(takes))
		j := g.Submit(12)
		if took := j.Await(time.Hour); took > 2*takes+30*time.Second {
			t.Errorf("took %s", took)
		}
		j.Each(1, 1)
	})
}

// TestNobodyWaitsBehindLongUnits: jobs of long units come to the only agent that is on, which is still loading the
// program of the first when the last comes. What has no slot there goes to others once they are on, and each unit runs
// once.
func TestNobodyWaitsBehindLongUnits(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		others := []*gridtest.Machine{g.Add(peer.AlwaysOn), g.Add(peer.AlwaysOn)}
		const takes = 5 * time.Minute
		g.Work(gridtest.Takes(takes))
		g.Prepare(func(*executor.Program) error {
			time.Sleep(3 * time.Second)
			return nil
		})
		var all []*gridtest.Job
		for range 3 * gridtest.Slots {
			all = append(all, g.Submit(1))
		}
		time.Sleep(2 * time.Second)
		for _, m := range others {
			m.Start()
		}
		took := g.Eventually(time.Minute, "all slots have a unit", func() bool { return g.Running() == len(all) })
		t.Logf("all run after %s", took)
		for _, j := range all {
			j.Await(2 * takes)
			j.Each(1, 1)
		}
		if n := g.Started(); n != len(all) {
			t.Errorf("%d units were started %d times", len(all), n)
		}
	})
}

// TestResultsOutliveAnOutage: units end on a PC that has no network for three minutes. Their results count when it is back,
// long before those do that other agents have begun meanwhile.
func TestResultsOutliveAnOutage(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 5, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(10 * time.Minute))
		j := g.Submit(5 * gridtest.Slots)
		time.Sleep(9*time.Minute + 30*time.Second)
		on := g.Agents[0]
		others := append([]*gridtest.Machine{g.Coordinator}, g.Agents[1:]...)
		g.Partition([]*gridtest.Machine{on}, others)
		time.Sleep(3 * time.Minute)
		g.Heal()
		took := j.Await(5 * time.Minute)
		t.Logf("they count after %s", took)
	})
}

// TestJobBehindAnother: jobs are submitted while all are at work, and each begins as soon as they are not.
func TestJobBehindAnother(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		const units, takes = 3 * gridtest.Slots, 37 * time.Second
		g.Work(gridtest.Takes(takes))
		for range 12 { // at different times after what agents do once a minute
			next := g.Submit(units)
			g.Eventually(takes+2*time.Second, "all are at work on it", func() bool {
				for unit := range uint64(units) {
					if len(next.Runs(unit)) == 0 {
						return false
					}
				}
				return true
			})
		}
	})
}

// TestShortUnitsBehindLongOnes: the some units of a job of short ones take long, in all slots of an agent. The others
// do not wait for them where another agent is on, and run when these end where there is none.
func TestShortUnitsBehindLongOnes(t *testing.T) {
	for _, agents := range []int{1, 2} {
		t.Run(fmt.Sprint(agents, " agents"), func(t *testing.T) {
			gridtest.Run(t, agents, func(g *gridtest.Grid) {
				const units, takes = 300, 5 * time.Minute
				var long atomic.Int64
				g.Work(func(u gridtest.Unit) gridtest.Result {
					r := gridtest.Takes(200 * time.Millisecond)(u)
					if u.Number >= 50 && u.On == g.Agents[0] && long.Add(1) <= gridtest.Slots {
						r.Takes = takes
					}
					return r
				})
				j := g.Submit(units, withoutCopies) // The long ones are late.
				if agents > 1 {
					took := g.Eventually(2*time.Minute, "all short ones are done", func() bool { return j.Accepted() == units-gridtest.Slots })
					t.Logf("short ones are done after %s", took)
				}
				j.Await(2 * takes)
				j.Each(1, 1)
				if n := g.Started(); n != units {
					t.Errorf("%d units were started %d times", units, n)
				}
			})
		})
	}
}

// TestLargeOutcomes holds that units of a large bundle are reported before it ends, and that it stays lent to
// whoever runs the rest.
func TestLargeOutcomes(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(func(u gridtest.Unit) gridtest.Result {
			o := gridtest.Compute(u.Program, u.Number)
			o.Stderr = make([]byte, 9<<20)
			return gridtest.Result{Takes: 40 * time.Second, Outcome: o}
		})
		j := g.Submit(6, func(m *manifest.Manifest) { m.Bundle = 6 })
		g.Eventually(time.Minute, "two of six units are accepted", func() bool { return j.Accepted() == 2 })
		j.Await(5 * time.Minute)
		j.Each(1, 1)
	})
}

// TestP5EndedJobStops: units of a job that was cancelled or is past its time end, and no other starts.
func TestP5EndedJobStops(t *testing.T) {
	ends := map[string]func(*gridtest.Job){
		"cancelled": (*gridtest.Job).Cancel,
		"expired":   func(j *gridtest.Job) { time.Sleep(time.Until(j.Manifest.Expires)) },
	}
	for name, end := range ends {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 2, func(g *gridtest.Grid) {
				g.Work(gridtest.Takes(time.Minute))
				j := g.Submit(1000, func(m *manifest.Manifest) { m.Expires = m.Created.Add(5 * time.Minute) })
				time.Sleep(90 * time.Second)
				if g.Running() == 0 {
					t.Fatal("nothing runs")
				}
				end(j)
				time.Sleep(50 * time.Millisecond)
				started := g.Started()
				if n := g.Running(); n > 0 {
					t.Errorf("%d units still run", n)
				}
				time.Sleep(10 * time.Minute)
				if n := g.Started(); n > started {
					t.Errorf("%d units were started afterwards", n-started)
				}
			})
		})
	}
}

// TestP8FairShare is promise P8 as far as one agent can show it.
func TestP8FairShare(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(500 * time.Millisecond))
		alice := g.Submit(1000)
		time.Sleep(10 * time.Second)
		bob := g.NewUser(peer.Submitter, "bob").Submit(1000)
		time.Sleep(30 * time.Second) // bob catches up
		a, b := alice.Accepted(), bob.Accepted()
		time.Sleep(time.Minute)
		a, b = alice.Accepted()-a, bob.Accepted()-b
		if a+b < 200 || max(a, b)-min(a, b) > (a+b)/10 {
			t.Errorf("alice got %d units, bob %d", a, b)
		}
	})
}

// TestP8LongUnits: who has units that no owner's absence is long enough for gets no more than others.
func TestP8LongUnits(t *testing.T) {
	testenv.Slow(t)
	gridtest.Long(t)
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		g.Work(saves(100 * time.Hour))
		work := []*gridtest.Job{g.Submit(4, saved), g.NewUser(peer.Submitter, "bob").Submit(4, saved)}
		for range 12 {
			g.Agents[0].SetAllotment(agent.Allotment{Slots: gridtest.Slots})
			time.Sleep(30 * time.Minute)
			g.Agents[0].SetAllotment(agent.Allotment{GiveBack: true})
			time.Sleep(time.Minute)
		}
		var got [2]time.Duration
		for i, j := range work {
			for unit := range j.Manifest.Units {
				if runs := j.Runs(unit); len(runs) > 0 {
					got[i] += runs[len(runs)-1].Reached
				}
			}
		}
		if sum := got[0] + got[1]; sum < 5*gridtest.Slots*time.Hour || min(got[0], got[1]) < sum/3 {
			t.Errorf("alice got %s, bob %s", got[0], got[1])
		}
	})
}

// TestLongBundle: a kill in the middle of a bundle costs what ended lately, not all of it.
func TestLongBundle(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Minute))
		j := g.Submit(400, func(m *manifest.Manifest) { m.Bundle = 400 })
		time.Sleep(30 * time.Minute)
		ended := uint64(0)
		for unit := range j.Manifest.Units {
			ended += uint64(len(j.Ran(unit)))
		}
		if kept := j.Accepted(); ended < 25 || ended-kept > 3*gridtest.Slots {
			t.Errorf("of %d units that ended %d are kept", ended, kept)
		}
	})
}

// TestIdleHour holds that an agent with nothing to do does nothing: neither with a job that is done nor while
// a unit runs for long.
func TestIdleHour(t *testing.T) {
	testenv.Slow(t)
	gridtest.Long(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Submit(20).Await(time.Minute)
		time.Sleep(10 * time.Minute)
		fewSteps(g, "with a job that is done", 300)
		g.Work(gridtest.Takes(3 * time.Hour))
		g.Submit(6)
		time.Sleep(10 * time.Minute)
		fewSteps(g, "while units run", 600)
	})
}

// fewSteps fails the test if a worker looks around more often in the next hour.
func fewSteps(g *gridtest.Grid, when string, most int64) {
	g.T.Helper()
	before := map[*gridtest.Machine]int64{}
	for _, m := range g.On() {
		before[m] = m.Agent().Steps()
	}
	time.Sleep(time.Hour)
	for m, n := range before {
		if n = m.Agent().Steps() - n; n > most {
			g.T.Errorf("%s: %d steps in an hour %s, expected at most %d", m.IP, n, when, most)
		}
	}
}

func TestUnitsThatFail(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(func(u gridtest.Unit) gridtest.Result {
			r := gridtest.Result{Takes: 100 * time.Millisecond, Outcome: gridtest.Compute(u.Program, u.Number)}
			if u.Number%10 == 0 {
				r.Failure = jobs.Failure{Kind: jobs.FailureTrap, Text: "unreachable"}
			}
			return r
		})
		j := g.Submit(100)
		j.Await(time.Minute)
		for _, m := range g.Agents {
			if c := j.Counts(m); c.Failed != 10 || c.Accepted != 90 {
				t.Errorf("%s counts %+v", m.IP, c)
			}
		}
		for unit := uint64(0); unit < 100; unit += 10 {
			if n := len(j.Ran(unit)); n != 2 {
				t.Errorf("unit %d ran %d times, expected once and a retry", unit, n)
			}
		}
	})
}

func TestUnusableProgram(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Prepare(func(*executor.Program) error {
			return &executor.UnusableError{Failure: jobs.Failure{Kind: jobs.FailureInput, Text: "no wasm"}}
		})
		j := g.Submit(5000)
		took := j.Await(5 * time.Minute)
		if c := j.Counts(g.Agents[0]); c.Failed != 5000 || g.Started() != 0 {
			t.Errorf("after %s: %+v, %d units ran", took, c, g.Started())
		}
	})
}

// TestFaultsOfAgents holds that an agent that cannot run a job leaves it to the others and fails no unit.
func TestFaultsOfAgents(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		var faults atomic.Int64
		g.Prepare(func(*executor.Program) error {
			if faults.Add(1) <= 4 {
				return errors.New("disk")
			}
			return nil
		})
		j := g.Submit(100)
		if took := j.Await(10 * time.Minute); took > 3*time.Minute {
			t.Errorf("took %s", took)
		}
		if c := j.Counts(g.Agents[0]); c.Accepted != 100 || faults.Load() < 4 {
			t.Errorf("counts %+v after %d faults", c, faults.Load())
		}
		j.Each(1, 1)
	})
}

// TestLenderOfBefore: a steward lends a shard again that another lent since. What runs by that one's leases runs on where it
// does, and nowhere else.
func TestLenderOfBefore(t *testing.T) {
	testenv.Slow(t)
	for name, test := range map[string]struct {
		away, back func(*gridtest.Grid, *gridtest.Machine)
		lost       int // runs that do not come to their end each time
	}{
		"it stops":   {func(_ *gridtest.Grid, m *gridtest.Machine) { m.Stop() }, func(_ *gridtest.Grid, m *gridtest.Machine) { m.Start() }, gridtest.Slots},
		"it crashes": {func(_ *gridtest.Grid, m *gridtest.Machine) { m.Cut() }, func(_ *gridtest.Grid, m *gridtest.Machine) { m.Start() }, gridtest.Slots},
		// Both sides run its units, and what it begins alone.
		"it is cut off": {func(g *gridtest.Grid, m *gridtest.Machine) {
			g.Partition([]*gridtest.Machine{m}, slices.DeleteFunc(append(g.On(), g.Coordinator), func(o *gridtest.Machine) bool { return o == m }))
		}, func(g *gridtest.Grid, _ *gridtest.Machine) { g.Heal() }, 2 * gridtest.Slots},
	} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 6, func(g *gridtest.Grid) {
				g.Work(saves(5 * time.Minute))
				j := g.Submit(400)
				first := g.Coordinator.Stewards(j)[0]
				const times = 3
				for range times {
					time.Sleep(10*time.Minute + time.Duration(g.Rand.Int64N(int64(5*time.Minute))))
					test.away(g, first)
					time.Sleep(10*time.Minute + time.Duration(g.Rand.Int64N(int64(5*time.Minute))))
					test.back(g, first)
				}
				time.Sleep(10 * time.Minute)
				lost := 0
				for unit := range j.Manifest.Units {
					for _, r := range j.Runs(unit) {
						if !r.Running && r.Ended.IsZero() {
							lost++
						}
					}
				}
				if t.Logf("%d runs were stopped", lost); lost > times*test.lost+gridtest.Slots { // seldom a lessee speaks too late
					t.Errorf("%d runs were stopped, expected about %d", lost, times*test.lost)
				}
			})
		})
	}
}
