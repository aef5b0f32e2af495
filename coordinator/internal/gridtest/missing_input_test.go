package gridtest_test

import (
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
)

// A PC that is cut off cannot fetch the input of its next unit. The unit that it already runs continues.
func TestUnreachableInputSparesRunningUnits(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		for _, m := range g.Agents {
			m.SetAllotment(agent.Allotment{})
		}
		others := append(g.On(), g.Coordinator)
		g.Work(gridtest.Takes(12 * time.Minute))
		j := g.Submit(2, withOwnFiles(g, 2, 1<<10))
		g.OwnersAway = true
		pc := g.Add(peer.Office)
		pc.Start()
		pc.SetAllotment(agent.Allotment{Slots: 1})
		g.Eventually(5*time.Minute, "a unit runs", func() bool { return g.Running() == 1 })
		g.Partition([]*gridtest.Machine{pc}, others)
		pc.SetAllotment(agent.Allotment{Slots: 2})
		g.Eventually(10*time.Minute, "a download fails", func() bool { return pc.Logged("cannot run a unit") > 0 })
		g.Heal()
		j.Await(time.Hour)
		j.Complete()
		if g.Started() != 2 {
			g.T.Errorf("two units needed %d runs", g.Started())
		}
	})
}
