package gridtest_test

import (
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/executor"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/waiting"
	"idlegrid/jobs/testenv"
)

func expectCommandMissing(g *gridtest.Grid, j *gridtest.Job, when string, want bool) {
	g.T.Helper()
	asSubmitter(g, j, func(c *gridclient.Client, job records.Job) error {
		all, err := waiting.Explanations(g.T.Context(), c.Conn, []records.Job{job})
		if err == nil && all[0].CommandMissing() != want {
			g.T.Errorf("%s: expected the command to be missing: %t, got %+v", when, want, all[0])
		}
		return err
	})
}

func TestCommandIsMissingOnceEveryPCHasDeclined(t *testing.T) {
	gridtest.Run(t, 5, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Hour))
		g.Prepare(func(*executor.Program) error { return executor.ErrNoCommand })
		inUse := g.Agents[4]
		inUse.SetAllotment(agent.Allotment{})
		time.Sleep(15 * time.Minute)
		j := g.Submit(1)
		time.Sleep(30 * time.Second)
		expectCommandMissing(g, j, "while a PC is in use", false)
		inUse.SetAllotment(agent.Allotment{Slots: 2, Memory: 1 << 32})
		time.Sleep(time.Minute)
		for range 30 { // The agents try again every two minutes.
			expectCommandMissing(g, j, "after all have declined", true)
			time.Sleep(11 * time.Second)
		}
		inUse.Stop()
		g.AwaitPool(4)
		time.Sleep(time.Second)
		expectCommandMissing(g, j, "after a PC that has declined is off", true)
		g.Prepare(nil)
		time.Sleep(3 * time.Minute)
		expectCommandMissing(g, j, "after it is installed", false)
	})
}

func TestAbsentMachineMayHaveTheCommand(t *testing.T) {
	testenv.Slow(t)
	for _, class := range []peer.Class{peer.Office, peer.Laptop, peer.AlwaysOn} {
		t.Run(class.String(), func(t *testing.T) {
			gridtest.Run(t, 1, func(g *gridtest.Grid) {
				g.Prepare(func(*executor.Program) error { return executor.ErrNoCommand })
				absent := g.Add(class)
				absent.Start()
				time.Sleep(15 * time.Minute)
				absent.Stop()
				time.Sleep(time.Hour)
				j := g.Submit(1)
				time.Sleep(30 * time.Second)
				expectCommandMissing(g, j, "after an hour", false)

				g.Agents[0].Stop() // Days pass faster without it.
				g.Coordinator.Stop()
				time.Sleep(6 * 24 * time.Hour)
				g.Coordinator.Start()
				g.Agents[0].Start()
				j = g.Submit(1)
				time.Sleep(5 * time.Minute)
				expectCommandMissing(g, j, "after six days", true)
			})
		})
	}
}

func TestMeteredPCMayHaveTheCommand(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		g.Prepare(func(*executor.Program) error { return executor.ErrNoCommand })
		addRemote(g, peer.Office, "", onMeteredNetwork)
		j := g.Submit(1)
		time.Sleep(30 * time.Second)
		expectCommandMissing(g, j, "while a PC is on a metered network", false)
	})
}
