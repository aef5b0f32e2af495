package collect_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
)

// Only the stewards run the first units, and then lose power together. The waiting command has the only copies of their reports.
func TestSavedResultsDoNotRunAgainUnderNewStewards(t *testing.T) {
	gridtest.Run(t, 6, func(g *gridtest.Grid) {
		for _, m := range g.Agents {
			m.SetAllotment(agent.Allotment{})
		}
		g.Work(gridtest.Takes(time.Minute))
		j := g.Submit(12)
		stewards := g.Coordinator.Stewards(j)
		for _, m := range stewards {
			m.SetAllotment(agent.Allotment{Slots: gridtest.Slots})
		}
		var background sync.WaitGroup
		background.Go(func() {
			if visited, state, err := stream(g, j, g.T.TempDir()); len(visited) != 12 || state != progress.StateDone || err != nil {
				g.T.Errorf("state %q after units %v: %v", state, visited, err)
			}
		})
		time.Sleep(90 * time.Second)
		if j.Accepted() != 6 {
			g.T.Fatalf("%d units are accepted before the power cut", j.Accepted())
		}
		for _, m := range g.Agents {
			if slices.Contains(stewards, m) {
				background.Go(m.Cut)
			} else {
				m.SetAllotment(agent.Allotment{Slots: gridtest.Slots})
			}
		}
		background.Wait()
		j.Each(1, 1)
	})
}
