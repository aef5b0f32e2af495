package gridtest_test

import (
	"context"
	"testing"
	"time"

	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestLiveOutputIsForThoseWhoReadResults(t *testing.T) {
	office(t, func(g *gridtest.Grid, _ *gridtest.Machine) {
		g.Work(gridtest.Takes(time.Hour))
		j := g.Submit(1)
		var runner *gridtest.Machine
		g.Eventually(time.Minute, "the unit runs", func() bool {
			for _, m := range g.Agents {
				if len(g.InHand(m)) > 0 {
					runner = m
				}
			}
			return runner != nil
		})
		for who, dialer := range outsiders(g) {
			conn, err := dialer.Conn(runner.Node().Address(), runner.Node().ID())
			if err != nil {
				t.Fatal(err)
			}
			_, err = gridv1.NewOutputClient(conn).Read(context.Background(), &gridv1.OutputRequest{Job: j.ID[:]})
			if allowed := who == "operator" || who == "the job's submitter"; allowed && err != nil || !allowed && jobs.KindOf(err) != jobs.Denied {
				t.Errorf("%s: %v", who, err)
			}
		}
	})
}
