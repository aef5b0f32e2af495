package gridtest_test

import (
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
)

func withoutCopies(m *manifest.Manifest) { m.Copies = manifest.NoCopies }

// One of three PCs becomes ten times slower after it has measured its speed. The others alone need 15 minutes.
func TestOfficeWithASlowPC(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(func(u gridtest.Unit) gridtest.Result {
			if u.On == g.Agents[2] {
				u.On.SlowDown(10)
				return gridtest.Takes(50 * time.Minute)(u)
			}
			return gridtest.Takes(5 * time.Minute)(u)
		})
		j := g.Submit(12, defaultSettings)
		took := j.Await(3 * time.Hour)
		j.Complete()
		if t.Logf("figure: the job took %s", took.Round(time.Second)); took > 20*time.Minute {
			t.Error("the slow PC delays the job")
		}
	})
}

// An owner returns and stays while units of 30 s run. Two servers could take them.
func TestOfficeOwnerReturns(t *testing.T) {
	office(t, func(g *gridtest.Grid, pc *gridtest.Machine) {
		time.Sleep(16 * time.Minute)
		g.Work(gridtest.Takes(30 * time.Second))
		j, began := g.Submit(12, defaultSettings), time.Now()
		g.Eventually(time.Minute, "the PC runs units", func() bool { return len(g.InHand(pc)) > 0 })
		time.Sleep(15 * time.Second)
		pc.Owner.Types(true)
		j.Await(time.Hour)
		took := time.Since(began)
		j.Complete()
		if t.Logf("figure: the job took %s", took.Round(time.Second)); took > 3*time.Minute {
			t.Error("the frozen PC delays the job")
		}
	})
}

// The owner types for so long that the lease is released, 25 minutes into a unit. No other PC is free.
func TestOfficeOwnerVisits(t *testing.T) {
	testenv.Slow(t)
	office(t, func(g *gridtest.Grid, pc *gridtest.Machine) {
		for _, server := range g.Agents[:2] {
			server.SetAllotment(agent.Allotment{})
		}
		g.Work(gridtest.Takes(30 * time.Minute))
		j := g.Submit(1, defaultSettings)
		g.Eventually(time.Hour, "the PC runs the unit", func() bool { return len(g.InHand(pc)) == 1 })
		time.Sleep(25 * time.Minute)
		pc.Owner.Types(true)
		time.Sleep(5*time.Minute + 10*time.Second)
		leftAt := time.Now()
		pc.Owner.Sees(func(o *agent.Observation) { o.Sessions.Value[0].Input = leftAt })
		j.Await(2 * time.Hour)
		j.Complete()
		lost := j.Truth().Rest
		if t.Logf("figure: %s of work were lost", lost.Round(time.Second)); lost > time.Minute {
			t.Error("the visit cost the unit's work")
		}
	})
}

// All units fail at once on four PCs of five.
func TestOfficeWithMostPCsBroken(t *testing.T) {
	testenv.Slow(t)
	for name, retries := range map[string]uint32{"with retries": 2, "without": 0} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 5, func(g *gridtest.Grid) {
				g.Work(func(u gridtest.Unit) gridtest.Result {
					if u.On != g.Agents[3] {
						return gridtest.Result{Failure: jobs.Failure{Kind: jobs.FailureTrap, Text: "illegal instruction"}}
					}
					return gridtest.Takes(10 * time.Second)(u)
				})
				j := g.Submit(100, singleUnits, func(m *manifest.Manifest) { m.Retries, m.MaxFailures = retries, manifest.HoldIfFirstFail })
				took := j.Await(time.Hour)
				if j.Accepted() != 100 || took > 10*time.Minute || g.Started() > 250 {
					t.Errorf("%d units succeeded in %s, with %d runs", j.Accepted(), took, g.Started())
				}
			})
		})
	}
}
