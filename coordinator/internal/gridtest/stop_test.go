package gridtest_test

import (
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs/testenv"
)

// TestStopAmongTheDead: a stop takes no longer than its bounds add up to, with units at work and nobody who answers.
func TestStopAmongTheDead(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		var longerStarts atomic.Int64 // of units that take the first agent three seconds or more
		g.Work(func(u gridtest.Unit) gridtest.Result {
			takes := time.Duration(1+u.Number%7) * time.Second
			if u.On == g.Agents[0] && takes >= 3*time.Second {
				longerStarts.Add(1)
			}
			return gridtest.Takes(takes)(u)
		})
		g.Submit(1000)
		time.Sleep(10 * time.Second)
		// The agent gets no new leases after the partition, so it needs a unit that lasts until the stop.
		before := longerStarts.Load()
		g.Eventually(time.Minute, "a longer unit starts", func() bool { return longerStarts.Load() > before })
		g.Partition(g.Agents[:1], []*gridtest.Machine{g.Agents[1], g.Agents[2], g.Coordinator})
		time.Sleep(1500 * time.Millisecond) // something is finished that nobody could be told of
		if n := len(statusOf(t, g.Agents[0]).GetAgent().GetRunning()); n == 0 {
			t.Error("no unit runs")
		}
		begun := time.Now()
		g.Agents[0].Stop()
		took := time.Since(begun)
		t.Logf("the stop took %s", took)
		if took > 4*time.Second {
			t.Errorf("the stop took %s, its bounds are 4s together", took)
		}
	})
}

// TestStopOfALongUnitAmongTheDead: the pack that a stop begins while a long unit gives its last checkpoint holds up nothing,
// and its results are there after the next start.
func TestStopOfALongUnitAmongTheDead(t *testing.T) {
	testenv.Slow(t)
	gridtest.Long(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		for _, m := range g.Agents[1:] {
			m.SetAllotment(agent.Allotment{})
		}
		g.Work(func(u gridtest.Unit) gridtest.Result {
			r := gridtest.Result{Takes: 300 * time.Millisecond, Outcome: gridtest.Compute(u.Program, u.Number), Saves: true}
			if u.Number == 0 {
				r.Takes = time.Hour
			}
			return r
		})
		j := g.Submit(1000, saved)
		time.Sleep(15 * time.Second)
		running(t, j, 0)
		g.Partition(g.Agents[:1], []*gridtest.Machine{g.Agents[1], g.Agents[2], g.Coordinator})
		time.Sleep(time.Second)
		begun := time.Now()
		g.Agents[0].Stop()
		if took := time.Since(begun); took > 5*time.Second {
			t.Errorf("the stop took %s", took)
		}
		g.Heal()
		g.Agents[0].Start()
		j.Await(2 * time.Hour)
		j.Complete()
		for unit := range j.Manifest.Units - 1 {
			if n := len(j.Ran(unit + 1)); n != 1 {
				t.Errorf("unit %d ran %d times", unit+1, n)
			}
		}
	})
}

// TestStopWhileLeaving: an agent that is to end while it hands over to nobody who answers ends as soon as any other.
func TestStopWhileLeaving(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(5 * time.Second))
		g.Submit(1000)
		time.Sleep(10 * time.Second)
		m := g.Agents[0]
		g.Partition(g.Agents[:1], []*gridtest.Machine{g.Agents[1], g.Agents[2], g.Coordinator})
		time.Sleep(time.Second)
		left := make(chan error, 1)
		go func() { left <- leave(t, m, m, time.Minute, false) }()
		time.Sleep(time.Second)
		begun := time.Now()
		m.Stop()
		if took := time.Since(begun); took > 4*time.Second {
			t.Errorf("the stop took %s", took)
		}
		if <-left == nil {
			t.Error("it says that it has left")
		}
	})
}
