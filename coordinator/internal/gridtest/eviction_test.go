package gridtest_test

import (
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/coordinator/internal/gridtest"
)

// An older unit and a younger, slightly smaller one run on a PC that then has memory for only one of them.
func TestMemoryLimitEndsTheUnitThatLosesLeast(t *testing.T) {
	const room = 100 << 20
	frozen, running := agent.Allotment{Memory: room}, agent.Allotment{Slots: gridtest.Slots, Memory: room}
	kept := agent.Allotment{GiveBack: true, KeepFrozen: time.Hour, KeptMemory: room}
	for name, c := range map[string]struct {
		offer      agent.Allotment
		olderSaves bool
	}{
		"kept":                      {kept, false},
		"frozen":                    {frozen, false},
		"running":                   {running, false},
		"frozen, with checkpoints":  {frozen, true},
		"running, with checkpoints": {running, true},
	} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 1, func(g *gridtest.Grid) {
				start := func(memory uint64, saves bool) *gridtest.Job {
					g.Work(func(gridtest.Unit) gridtest.Result {
						return gridtest.Result{Takes: 5 * time.Hour, Memory: memory, Saves: saves}
					})
					j := g.Submit(1)
					time.Sleep(12 * time.Minute)
					return j
				}
				older, younger := start(60<<20, c.olderSaves), start(55<<20, false)
				g.Agents[0].SetAllotment(c.offer)
				time.Sleep(time.Minute)
				if olderLives, youngerLives := older.Runs(0)[0].Running, younger.Runs(0)[0].Running; olderLives == c.olderSaves || youngerLives == olderLives {
					g.T.Errorf("the older unit survives: %t, the younger one: %t", olderLives, youngerLives)
				}
			})
		})
	}
}
