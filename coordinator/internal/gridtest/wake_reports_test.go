package gridtest_test

import (
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/waiting"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestInventoryCountsUnansweredWakes(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		time.Sleep(time.Second)
		sender, sleeper := g.Agents[0], g.Agents[1].Node().ID()
		g.Agents[1].Stop()
		client := func() gridv1.InventoryClient {
			conn, err := sender.Node().Dialer.Conn(g.Coordinator.Node().Address(), g.Coordinator.Node().ID())
			if err != nil {
				g.T.Fatal(err)
			}
			return gridv1.NewInventoryClient(conn)
		}
		report := func(id []byte, answered bool) error {
			_, err := client().ReportWake(g.T.Context(), &gridv1.ReportWakeRequest{Agent: id, Answered: answered})
			return err
		}
		for _, step := range []struct {
			answered bool
			want     uint32
		}{{false, 1}, {false, 2}, {true, 0}, {false, 1}} {
			err := report(sleeper[:], step.answered)
			if got := inventoryEntry(g, sleeper).GetEntry().GetUnansweredWakes(); err != nil || got != step.want {
				g.T.Errorf("%+v: got %d, %v", step, got, err)
			}
		}
		stranger := jobs.AgentID{1}
		if err := report(stranger[:], false); jobs.KindOf(err) != jobs.NotFound || inventoryEntry(g, stranger) != nil {
			g.T.Errorf("a machine that is not enrolled: %v", err)
		}
		if err := report([]byte{1}, false); jobs.KindOf(err) != jobs.Invalid {
			g.T.Errorf("a short ID: %v", err)
		}

		var err error
		for i := 0; i < 1000 && err == nil; i++ {
			err = report(sleeper[:], false)
		}
		if jobs.KindOf(err) != jobs.Exhausted {
			g.T.Errorf("reports are not limited: %v", err)
		}
		if _, err := client().CheckIn(g.T.Context(), &gridv1.CheckInRequest{Address: sender.Node().Address()}); err != nil {
			g.T.Errorf("the reports block a check-in: %v", err)
		}

		g.Agents[1].Start() // Its policy does not allow waking.
		g.Eventually(time.Minute, "the count is reset", func() bool { return inventoryEntry(g, sleeper).GetEntry().GetUnansweredWakes() == 0 })
	})
}

func TestWaitingJobCountsSleepingPCs(t *testing.T) {
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		pc := g.Add(peer.Office)
		pc.Start()
		g.AwaitPool(1)
		time.Sleep(time.Second)
		pc.Stop()
		g.AwaitPool(0)
		j := g.Submit(3)
		time.Sleep(5 * time.Second)
		asSubmitter(g, j, func(c *gridclient.Client, job records.Job) error {
			list := []records.Job{job}
			all := c.Progress.Statuses(g.T.Context(), list)
			if waiting.Explain(g.T.Context(), c.Conn, c.Files, list, all); !strings.Contains(all[0].Waiting, "1 office PC asleep or off without") {
				g.T.Errorf("the job waits because: %q", all[0].Waiting)
			}
			return nil
		})
	})
}
