package gridtest_test

import (
	"fmt"
	"testing"
	"time"

	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

// noMatch is a run of grep -c that finds nothing.
func noMatch(takes time.Duration) gridtest.Result {
	return gridtest.Result{
		Takes: takes, Failure: jobs.Failure{Kind: jobs.FailureExit, Text: "exit code 1"}, Outcome: record.Outcome{ExitCode: 1, Stdout: []byte("0\n")},
	}
}

// grep finds a match in every nth unit, but not in the first n-1.
func grep(n uint64) gridtest.Work {
	return func(u gridtest.Unit) gridtest.Result {
		if (u.Number+1)%n == 0 {
			return gridtest.Takes(time.Second)(u)
		}
		return noMatch(time.Second)
	}
}

func withDefaultLimit(retries uint32) func(*manifest.Manifest) {
	return func(m *manifest.Manifest) { m.Bundle, m.Retries, m.MaxFailures = 1, retries, manifest.HoldIfFirstFail }
}

// expectFaulty checks that the inventory marks one agent as faulty, or none for nil.
func expectFaulty(g *gridtest.Grid, broken *gridtest.Machine) {
	g.T.Helper()
	time.Sleep(time.Minute)
	for i, m := range g.Agents {
		if !m.On() {
			continue
		}
		if faults := inventoryEntry(g, m.Node().ID()).GetEntry().GetFaults(); len(faults) > 0 != (m == broken) {
			g.T.Errorf("agent %d has the faults %v", i, faults)
		}
	}
}

func TestQuietExitsNeitherHoldNorDelayAJob(t *testing.T) {
	testenv.Slow(t)
	for _, test := range []struct {
		agents, on    int
		retries       uint32
		units, sparse uint64
	}{{3, 3, 2, 60, 60}, {3, 3, 0, 60, 60}, {3, 1, 2, 60, 60}, {3, 1, 0, 60, 60}, {3, 2, 2, 60, 100}, {6, 5, 2, 600, 30}} {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			gridtest.Run(t, test.agents, func(g *gridtest.Grid) {
				g.Work(grep(test.sparse))
				time.Sleep(15 * time.Minute) // The agents save their lists of recent members.
				for _, m := range g.Agents[test.on:] {
					m.Stop()
				}
				g.AwaitPool(test.on)
				j := g.Submit(test.units, withDefaultLimit(test.retries))
				took := g.Eventually(10*time.Minute, "the job ends", func() bool {
					time.Sleep(5 * time.Second) // Each poll connects a new client.
					s := clientStatus(g, j)
					if s.Undecided.Waits || s.FailureLimit {
						g.T.Fatalf("%+v", s)
					}
					return s.Over()
				})
				g.T.Logf("%d runs in %s", g.Started(), took)
				if s, matches := clientStatus(g, j), test.units/test.sparse; s.Accepted != matches || s.Failed != test.units-matches {
					g.T.Errorf("%+v", s)
				}
				expectFaulty(g, nil)
			})
		})
	}
}

func TestQuietExitsOfAConfidentialJobDoNotHoldIt(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		g.Work(grep(60))
		changeGroup(g, true, g.Agents...)
		j := submitToGroup(g, 60, withDefaultLimit(0))
		j.Await(5 * time.Minute)
		if s := clientStatus(g, j); s.Accepted != 1 || s.Failed != 59 {
			g.T.Errorf("%+v", s)
		}
	})
}

func TestMaxFailuresCountsQuietExits(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		g.Work(grep(1000))
		j := g.Submit(1000, func(m *manifest.Manifest) { m.MaxFailures = 5 })
		time.Sleep(3 * time.Minute)
		if s := clientStatus(g, j); !s.FailureLimit || s.Failed < 5 || s.Failed > 100 {
			g.T.Errorf("%+v", s)
		}
	})
}

func TestPCThatFailsEverythingQuietlyIsFaulty(t *testing.T) {
	testenv.Slow(t)
	for _, retries := range []uint32{0, 2} {
		t.Run(fmt.Sprint(retries, " retries"), func(t *testing.T) {
			gridtest.Run(t, 3, func(g *gridtest.Grid) {
				broken := g.Agents[0]
				g.Work(func(u gridtest.Unit) gridtest.Result {
					if u.On == broken {
						return noMatch(time.Millisecond)
					}
					return gridtest.Takes(5 * time.Minute)(u)
				})
				j := g.Submit(40, withDefaultLimit(retries))
				j.Await(3 * time.Hour)
				if s := clientStatus(g, j); s.Accepted != 40 {
					g.T.Errorf("%+v", s)
				}
				expectFaulty(g, broken)
			})
		})
	}
}

func TestQuietPCAloneFailsNoUnitOfAJobThatHasOnlySucceeded(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		broken := g.Agents[0]
		g.Work(func(u gridtest.Unit) gridtest.Result {
			if u.On == broken {
				return noMatch(time.Millisecond)
			}
			return gridtest.Takes(10 * time.Second)(u)
		})
		j := g.Submit(1000, withDefaultLimit(2))
		time.Sleep(2 * time.Minute)
		for _, m := range g.Agents[1:] {
			m.Stop()
		}
		time.Sleep(time.Hour)
		if s := clientStatus(g, j); s.Failed > 0 || s.Open == 0 {
			g.T.Errorf("%+v", s)
		}
	})
}
