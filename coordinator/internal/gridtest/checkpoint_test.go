package gridtest_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
)

// saves lets units take so long and give checkpoints.
func saves(takes time.Duration) gridtest.Work {
	return func(u gridtest.Unit) gridtest.Result {
		return gridtest.Result{Takes: takes, Outcome: gridtest.Compute(u.Program, u.Number), Saves: true}
	}
}

// every is how often units are saved here.
const every = time.Minute

func saved(m *manifest.Manifest) { m.Checkpoint = every }

// running returns the run of a unit that is under way.
func running(t testing.TB, j *gridtest.Job, unit uint64) gridtest.UnitRun {
	t.Helper()
	runs := j.Runs(unit)
	if len(runs) == 0 || !runs[len(runs)-1].Running {
		t.Fatalf("unit %d does not run: %+v", unit, runs)
	}
	return runs[len(runs)-1]
}

// goesOn waits until a unit runs again, and returns how that began and how long it took.
func goesOn(g *gridtest.Grid, j *gridtest.Job, before int, within time.Duration) (gridtest.UnitRun, time.Duration) {
	g.T.Helper()
	took := g.Eventually(within, "the unit runs elsewhere", func() bool { return len(j.Runs(0)) > before })
	return j.Runs(0)[before], took
}

// TestCheckpointOfAnAgentThatStops: its unit goes on elsewhere within seconds, from where it was.
func TestCheckpointOfAnAgentThatStops(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(saves(20 * time.Minute))
		j := g.Submit(1, saved)
		time.Sleep(5*time.Minute + 30*time.Second)
		on := running(t, j, 0).On
		on.Stop()
		reached := j.Runs(0)[0].Reached
		next, took := goesOn(g, j, 1, 3*time.Minute)
		t.Logf("it goes on after %s, %s of work are lost", took, reached-next.From)
		if next.On == on || reached < 5*time.Minute || reached-next.From > 3*time.Second {
			t.Errorf("it came to %s, and goes on from %s", reached, next.From)
		}
		j.Await(20 * time.Minute)
		j.Complete()
	})
}

// TestCheckpointOfAKilledAgent: a kill costs an interval of work at most.
func TestCheckpointOfAKilledAgent(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(saves(20 * time.Minute))
		j := g.Submit(1, saved)
		time.Sleep(5*time.Minute + 30*time.Second)
		on := running(t, j, 0).On
		on.Cut()
		reached := j.Runs(0)[0].Reached
		next, took := goesOn(g, j, 1, 3*time.Minute)
		t.Logf("it goes on after %s, %s of work are lost", took, reached-next.From)
		if reached < 5*time.Minute || reached-next.From > every+time.Second {
			t.Errorf("it came to %s, and goes on from %s", reached, next.From)
		}
		j.Await(20 * time.Minute)
		j.Complete()
	})
}

// TestP12CheckpointsOutliveTheirSteward: agents note their checkpoints on disk, and tell of them after a power cut that
// took the stewards, too.
func TestP12CheckpointsOutliveTheirSteward(t *testing.T) {
	testenv.Slow(t)
	for name, agents := range map[string]int{"alone": 1, "three": 3} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, agents, func(g *gridtest.Grid) {
				g.Work(saves(20 * time.Minute))
				j := g.Submit(1, saved)
				time.Sleep(5*time.Minute + 30*time.Second)
				running(t, j, 0)
				for _, m := range g.Agents {
					m.Cut()
				}
				reached := j.Runs(0)[0].Reached
				for _, m := range g.Agents {
					m.Start()
				}
				next, _ := goesOn(g, j, 1, 5*time.Minute)
				if reached < 5*time.Minute || reached-next.From > every+time.Second {
					t.Errorf("it came to %s, and goes on from %s", reached, next.From)
				}
				j.Await(20 * time.Minute)
				j.Complete()
			})
		})
	}
}

// TestCheckpointsOutliveARestartedSteward: the first steward is back for moments only when the agent is killed that runs
// the unit, and which did not get to tell it anything since: another steward did.
func TestCheckpointsOutliveARestartedSteward(t *testing.T) {
	gridtest.Run(t, 4, func(g *gridtest.Grid) {
		g.Work(saves(time.Hour))
		j := g.Submit(3*gridtest.Slots, saved) // one is free to go on with what another had
		time.Sleep(5*time.Minute + 30*time.Second)
		first := g.Coordinator.Stewards(j)[0]
		first.Cut()
		time.Sleep(10 * time.Second)
		first.Start()
		time.Sleep(20 * time.Second)
		var on *gridtest.Machine
		var unit uint64
		for _, m := range g.On() {
			if runs := g.InHand(m); m != first && len(runs) > 0 {
				on, unit = m, runs[0].Number
			}
		}
		on.Cut()
		before := len(j.Runs(unit))
		reached := j.Runs(unit)[before-1].Reached
		g.Eventually(5*time.Minute, "the unit runs elsewhere", func() bool { return len(j.Runs(unit)) > before })
		if next := j.Runs(unit)[before]; reached < 5*time.Minute || reached-next.From > every+time.Second {
			t.Errorf("it came to %s, and goes on from %s", reached, next.From)
		}
	})
}

// TestCheckpointsOutliveAllWhoKnewThem: an agent that goes on from another's checkpoint soon gives one of its own. The
// job's stewards, who knew of the other, leave one after the other, as PCs do in the evening, all but a last one who keeps
// a checkpoint.
func TestCheckpointsOutliveAllWhoKnewThem(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 9, func(g *gridtest.Grid) {
		g.Work(saves(time.Hour))
		j := g.Submit(1, func(m *manifest.Manifest) { m.Checkpoint = 10 * time.Minute })
		time.Sleep(11 * time.Minute)
		running(t, j, 0).On.Stop()
		next, _ := goesOn(g, j, 1, 3*time.Minute)
		time.Sleep(15 * time.Second)
		for _, m := range g.Coordinator.Stewards(j) {
			keepers := slices.DeleteFunc(g.On(), func(o *gridtest.Machine) bool { return o == m || o == next.On || !keepsCheckpoint(o) })
			if m != next.On && len(keepers) > 0 {
				m.Stop()
				time.Sleep(time.Minute)
			}
		}
		next.On.Cut()
		if last, _ := goesOn(g, j, 2, 3*time.Minute); last.From < next.From {
			t.Errorf("it went on from %s, and then from %s", next.From, last.From)
		}
	})
}

// TestCheckpointsOfTheEvening: the PC that ran a unit is switched off while all others are in use, and so are the job's
// stewards, one after the other, but for those who keep the checkpoint. Who is left at night goes on from it.
func TestCheckpointsOfTheEvening(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 9, func(g *gridtest.Grid) {
		g.Work(saves(time.Hour))
		j := g.Submit(1, saved)
		time.Sleep(11 * time.Minute)
		author := running(t, j, 0).On
		for _, m := range g.Agents {
			if m != author {
				m.SetAllotment(agent.Allotment{})
			}
		}
		time.Sleep(time.Minute)
		author.Stop()
		reached := j.Runs(0)[0].Reached
		for range 5 {
			time.Sleep(time.Minute)
			stewards := g.Coordinator.Stewards(j)
			if i := slices.IndexFunc(stewards, func(m *gridtest.Machine) bool { return !keepsCheckpoint(m) }); i >= 0 {
				stewards[i].Stop()
			}
		}
		time.Sleep(time.Minute)
		for _, m := range g.On() {
			m.SetAllotment(agent.Allotment{Slots: gridtest.Slots})
		}
		if next, _ := goesOn(g, j, 1, 3*time.Minute); reached < 11*time.Minute || reached-next.From > every {
			t.Errorf("it came to %s, and goes on from %s", reached, next.From)
		}
	})
}

// waitingJob returns a job whose only unit ran for twenty minutes, and waits: its PC was switched off, and the others are in use.
func waitingJob(g *gridtest.Grid) *gridtest.Job {
	g.Work(saves(time.Hour))
	j := g.Submit(1, saved)
	time.Sleep(20*time.Minute + time.Second)
	author := running(g.T, j, 0).On
	for _, m := range g.Agents {
		if m != author {
			m.SetAllotment(agent.Allotment{})
		}
	}
	time.Sleep(time.Minute)
	author.Stop()
	return j
}

// TestCheckpointsOfANight: a unit waits while all who are on are in use, and those who keep its checkpoint are switched off
// one after the other. Others have been given it by then, by a steward who has them let go of it when the unit is done.
func TestCheckpointsOfANight(t *testing.T) {
	testenv.Nightly(t)
	for name, stays := range map[string]bool{"the steward stays": true, "it goes as well": false} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 8, func(g *gridtest.Grid) {
				j := waitingJob(g)
				reached := j.Runs(0)[0].Reached
				steward, off := g.Coordinator.Stewards(j)[0], 0
				for range 4 {
					time.Sleep(10 * time.Minute)
					if i := slices.IndexFunc(g.On(), func(m *gridtest.Machine) bool { return keepsCheckpoint(m) && (!stays || m != steward) }); i >= 0 {
						g.On()[i].Stop()
						off++
					}
				}
				time.Sleep(time.Minute)
				for _, m := range g.On() {
					m.SetAllotment(agent.Allotment{Slots: gridtest.Slots})
				}
				if next, _ := goesOn(g, j, 1, 10*time.Minute); off < 3 || reached < 20*time.Minute || reached-next.From > every {
					t.Errorf("after %d who kept it went off: it came to %s, and goes on from %s", off, reached, next.From)
				}
				j.Await(time.Hour)
				j.Complete()
				if !stays {
					return
				}
				g.Eventually(15*time.Minute, "nobody keeps what the steward gave", func() bool {
					return !slices.ContainsFunc(g.On(), func(m *gridtest.Machine) bool { return keepsCheckpointOf(m, steward.Node().ID()) })
				})
			})
		})
	}
}

// TestWaitingCheckpointIsReplaced: one of two who keep the checkpoint of a unit that waits lets go of it, for its disk got
// full. Somebody else gets it.
func TestWaitingCheckpointIsReplaced(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 6, func(g *gridtest.Grid) {
		waitingJob(g)
		keep := func() []*gridtest.Machine {
			return slices.DeleteFunc(g.On(), func(m *gridtest.Machine) bool { return !keepsCheckpoint(m) })
		}
		for _, m := range keep()[1:] {
			if err := m.Node().Blobs.Drop(func(_ jobs.Digest, c blobs.Claim) bool { return c.Kind == blobs.Checkpoint }); err != nil {
				t.Fatal(err)
			}
		}
		if n := len(keep()); n != 1 {
			t.Fatalf("%d agents keep it", n)
		}
		g.Eventually(10*time.Minute, "two have it again", func() bool { return len(keep()) >= 2 })
	})
}

func keepsCheckpoint(m *gridtest.Machine) bool { return keepsCheckpointOf(m, jobs.AgentID{}) }

// keepsCheckpointOf reports whether a machine has one that a certain agent gave it, or anybody.
func keepsCheckpointOf(m *gridtest.Machine, author jobs.AgentID) bool {
	return slices.ContainsFunc(m.Node().Blobs.List(), func(k blobs.Kept) bool {
		return slices.ContainsFunc(k.Claims, func(c blobs.Claim) bool {
			return c.Kind == blobs.Checkpoint && (author == jobs.AgentID{} || c.Author == author)
		})
	})
}

// TestLostBase: a PC whose disk was full lets go of a running unit's own checkpoints, also of the whole state that later ones
// say the changes of. The unit gives another one, and goes on from there elsewhere.
func TestLostBase(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(saves(20 * time.Minute))
		j := g.Submit(1, saved)
		time.Sleep(3*time.Minute + 30*time.Second)
		on := running(t, j, 0).On
		lost := 0
		err := on.Node().Blobs.Drop(func(_ jobs.Digest, c blobs.Claim) bool {
			if c.Kind == blobs.Checkpoint {
				lost++
			}
			return c.Kind == blobs.Checkpoint
		})
		if err != nil || lost == 0 {
			t.Fatalf("of the unit that it runs the agent had %d parts of checkpoints: %v", lost, err)
		}
		time.Sleep(3 * time.Minute)
		on.Cut()
		next, _ := goesOn(g, j, 1, 3*time.Minute)
		if next.From < 6*time.Minute {
			t.Errorf("it came to %s, and goes on from %s", j.Runs(0)[0].Reached, next.From)
		}
	})
}

// TestBrokenCheckpoint: the one before is good, or the beginning.
func TestBrokenCheckpoint(t *testing.T) {
	testenv.Slow(t)
	for name, test := range map[string]struct {
		spoils int
		from   time.Duration
	}{
		"the last": {3, 2 * time.Minute},
		"both":     {2, 0},
	} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 3, func(g *gridtest.Grid) {
				g.Work(func(u gridtest.Unit) gridtest.Result {
					r := saves(20 * time.Minute)(u)
					r.Spoils = test.spoils
					return r
				})
				j := g.Submit(1, saved)
				time.Sleep(3*time.Minute + 30*time.Second)
				on := running(t, j, 0).On
				g.Work(saves(20 * time.Minute))
				on.Cut()
				next, _ := goesOn(g, j, 1, 3*time.Minute)
				if off := next.From - test.from; off < 0 || off > time.Second {
					t.Errorf("it goes on from %s, expected %s", next.From, test.from)
				}
				// Its own checkpoints count from now on, not the broken ones.
				time.Sleep(2*every + 30*time.Second)
				running(t, j, 0).On.Stop()
				reached := j.Runs(0)[1].Reached
				if last, _ := goesOn(g, j, 2, 3*time.Minute); reached-last.From > 3*time.Second {
					t.Errorf("then it came to %s, and goes on from %s", reached, last.From)
				}
				j.Await(20 * time.Minute)
				j.Complete()
			})
		})
	}
}

// TestLongUnitAmongShortOnes: of thousands of units that take a millisecond one takes twenty minutes. It is saved as any
// other, and whoever has it next goes on from there, though that PC took it for a short one as well.
func TestLongUnitAmongShortOnes(t *testing.T) {
	testenv.Slow(t)
	gridtest.Long(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		const units, long = 3000, 1500
		g.Work(func(u gridtest.Unit) gridtest.Result {
			if u.Number == long {
				return saves(20 * time.Minute)(u)
			}
			return saves(time.Millisecond)(u)
		})
		j := g.Submit(units, saved, withoutCopies) // The long one is late.
		g.Eventually(time.Minute, "all others are done", func() bool { return j.Accepted() == units-1 })
		time.Sleep(5 * time.Minute)
		began := running(t, j, long)
		began.On.Cut()
		before := len(j.Runs(long))
		reached := j.Runs(long)[before-1].Reached
		g.Eventually(3*time.Minute, "the unit runs elsewhere", func() bool { return len(j.Runs(long)) > before })
		next := j.Runs(long)[before]
		if next.On == began.On || reached < 4*time.Minute || reached-next.From > every+time.Second {
			t.Errorf("it came to %s, and goes on from %s", reached, next.From)
		}
		j.Await(20 * time.Minute)
		j.Complete()
		for unit := range uint64(units) {
			if n := len(j.Runs(unit)); n > 1 && unit != long {
				t.Errorf("unit %d ran %d times", unit, n)
			}
		}
		if n := len(j.Runs(long)); n > 3 {
			t.Errorf("the long unit ran %d times: among others, by itself, and elsewhere are three", n)
		}
	})
}

// TestStuckUnit: a unit that takes no CPU time is stopped and goes elsewhere, however long it may run.
func TestStuckUnit(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		var first atomic.Pointer[gridtest.Machine]
		g.Work(func(u gridtest.Unit) gridtest.Result {
			r := gridtest.Result{Takes: 10 * time.Minute, Outcome: gridtest.Compute(u.Program, u.Number), Blocks: 20 * time.Minute}
			if first.CompareAndSwap(nil, u.On) || first.Load() == u.On {
				r.Takes, r.Blocks = time.Hour, 30*time.Second
			}
			return r
		})
		j := g.Submit(1, func(m *manifest.Manifest) { m.Timeout = 2 * time.Hour })
		time.Sleep(time.Minute)
		running(t, j, 0)
		next, took := goesOn(g, j, 1, 4*time.Minute)
		t.Logf("it goes on %s after it began", took+time.Minute)
		if next.On == first.Load() || j.Runs(0)[0].Running {
			t.Errorf("it runs where it was stuck, or is not stopped there: %+v", j.Runs(0))
		}
		j.Await(15 * time.Minute)
		if n := len(j.Runs(0)); n != 2 {
			t.Errorf("it ran %d times", n)
		}
		j.Complete()
	})
}

// TestCheckpointsAreReleased: when a unit is done its checkpoints go everywhere, those too of an agent that had it before
// and comes back.
func TestCheckpointsAreReleased(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(saves(8 * time.Minute))
		j := g.Submit(1, saved)
		time.Sleep(3*time.Minute + 30*time.Second)
		on := running(t, j, 0).On
		if checkpoints(t, g) == 0 {
			t.Fatal("no checkpoint is kept while the unit runs")
		}
		on.Stop()
		goesOn(g, j, 1, 3*time.Minute)
		on.Start()
		j.Await(10 * time.Minute)
		took := g.Eventually(10*time.Minute, "all checkpoints are gone", func() bool { return checkpoints(t, g) == 0 })
		t.Logf("they are gone %s after the job is done", took)
	})
}

// checkpoints counts the parts and notes of checkpoints on all machines.
func checkpoints(t *testing.T, g *gridtest.Grid) (n int) {
	t.Helper()
	for _, m := range g.On() {
		notes, err := m.Node().Store.Notes()
		if err != nil {
			t.Fatal(err)
		}
		n += len(notes)
		for _, kept := range m.Node().Blobs.List() {
			for _, c := range kept.Claims {
				if c.Kind == blobs.Checkpoint {
					n++
				}
			}
		}
	}
	return n
}

// TestLastCheckpointAmongTheDead: where nobody takes it, a stop takes no longer than its bounds add up to, and the agent
// itself goes on from what it noted.
func TestLastCheckpointAmongTheDead(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		g.Work(saves(20 * time.Minute))
		j := g.Submit(1, saved)
		others := []*gridtest.Machine{g.Add(peer.AlwaysOn), g.Add(peer.AlwaysOn), g.Coordinator}
		for _, m := range others[:2] {
			m.Start()
		}
		g.AwaitPool(3)
		time.Sleep(5 * time.Minute)
		on := running(t, j, 0).On
		g.Partition([]*gridtest.Machine{on}, others)
		time.Sleep(15 * time.Second)
		begun := time.Now()
		on.Stop()
		if took := time.Since(begun); took > 4*time.Second {
			t.Errorf("the stop took %s", took)
		}
		reached := j.Runs(0)[0].Reached
		for _, m := range others[:2] {
			m.Stop() // they must not go on with it
		}
		before := len(j.Runs(0))
		g.Heal()
		on.Start()
		next, _ := goesOn(g, j, before, 3*time.Minute)
		if reached < 5*time.Minute || reached-next.From > every+time.Second {
			t.Errorf("it came to %s, and goes on from %s", reached, next.From)
		}
	})
}
