package gridtest_test

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"idlegrid/agent"
	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
)

// disturbancesOfMonth returns the sum that the Harvest dashboard shows.
func disturbancesOfMonth(t *testing.T, g *gridtest.Grid) (sum float64) {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(g.Accounts().Recent())
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			if family.GetName() == "idlegrid_recent_owner_disturbances" && m.GetLabel()[1].GetValue() == "30d" {
				sum += m.GetGauge().GetValue()
			}
		}
	}
	return sum
}

func TestADisturbanceReachesTheCoordinatorOnTheNextDay(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		sleepUntilMorning := func() {
			g.Coordinator.Stop()
			year, month, day := time.Now().Date()
			time.Sleep(time.Until(time.Date(year, month, day+1, 9, 0, 0, 0, time.Local)))
			g.Coordinator.Start()
		}
		sleepUntilMorning()
		pc := g.Add(peer.Office)
		pc.Owner = &gridtest.Owner{}
		pc.Start()
		g.AwaitPool(1)
		g.Work(gridtest.Takes(20 * time.Minute))
		g.Submit(1, func(m *manifest.Manifest) { m.Timeout = time.Hour })
		time.Sleep(16 * time.Minute)
		input := time.Now().Add(-time.Second) // The agent learns of it a second late.
		pc.Owner.Sees(func(seen *agent.Observation) { seen.Sessions.Value[0].Input = input })

		for day, want := range []float64{0, 1, 1} {
			time.Sleep(2 * time.Hour)
			if got := disturbancesOfMonth(t, g); got != want {
				t.Errorf("day %d: %v disturbances, want %v", day, got, want)
			}
			pc.Stop()
			sleepUntilMorning()
			pc.Start()
		}
	})
}
