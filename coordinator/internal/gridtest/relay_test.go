package gridtest_test

import (
	"context"
	"testing"
	"time"

	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestResultsAreRelayedOnlyWithoutADirectRoute(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		j := g.Submit(20)
		j.Await(time.Hour)
		viaCoordinator := func() int64 {
			before := g.Net.Sent(g.Coordinator.IP)
			j.Complete()
			return g.Net.Sent(g.Coordinator.IP) - before
		}
		direct, stored := viaCoordinator(), g.Coordinator.Node().Blobs.Usage()
		for _, m := range g.Agents {
			g.Net.Partition([]string{g.User.IP}, []string{m.IP})
		}
		if relayed := viaCoordinator(); relayed < 2*direct {
			t.Errorf("the coordinator sent %d bytes with a direct route and %d without", direct, relayed)
		}
		if now := g.Coordinator.Node().Blobs.Usage(); now != stored {
			t.Errorf("the coordinator stores %+v, before %+v", now, stored)
		}
	})
}

func TestRelayConnectsOnlyToAgents(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		conn, err := g.User.Conn(g.Coordinator)
		if err != nil {
			t.Fatal(err)
		}
		for _, address := range []string{"", g.Coordinator.Node().Address(), g.Agents[0].IP + ":1"} {
			stream, err := gridv1.NewRelayClient(conn).Connect(context.Background())
			if err == nil {
				err = stream.Send(&gridv1.RelayChunk{Address: address})
			}
			if err == nil {
				_, err = stream.Recv()
			}
			if jobs.KindOf(err) != jobs.Denied {
				t.Errorf("%q: %v", address, err)
			}
		}
	})
}
