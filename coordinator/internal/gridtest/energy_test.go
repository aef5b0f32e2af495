package gridtest_test

import (
	"math"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/admission"
	"idlegrid/coordinator/internal/costs"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
)

// TestEnergyOfPCs: two PCs with two cores each work for half an hour. That is two CPU-hours at 8 W, and with keep_awake also one
// PC-hour at 23 W.
func TestEnergyOfPCs(t *testing.T) {
	testenv.Slow(t)
	const allCores = "away: {cores: 100%}\n"
	const keepAwake = allCores + "keep_awake: true\n"
	for name, test := range map[string]struct {
		policies [2]string
		kWh      float64
	}{
		"on anyway":       {[2]string{allCores, allCores}, 0.016},
		"one kept awake":  {[2]string{allCores, keepAwake}, 0.016 + 0.023/2},
		"both kept awake": {[2]string{keepAwake, keepAwake}, 0.016 + 0.023},
	} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 0, func(g *gridtest.Grid) {
				for _, policy := range test.policies {
					pc := g.Add(peer.Office)
					pc.Owner = &gridtest.Owner{Policy: policy}
					pc.Start()
				}
				g.AwaitPool(2)
				time.Sleep(11 * time.Minute) // until the PCs offer their cores
				g.Work(gridtest.Takes(30 * time.Minute))
				j := g.Submit(2*gridtest.Slots, func(m *manifest.Manifest) { m.Timeout = time.Hour })
				j.Await(40 * time.Minute)
				time.Sleep(peer.CheckInEvery + time.Minute)

				config, err := admission.DefaultConfig()
				if err != nil {
					t.Fatal(err)
				}
				spent := spends(t, g, "at the end", g.User, j)
				if got := config.Costs.Bill(spent).KWh; math.Abs(got/test.kWh-1) > 0.01 {
					t.Errorf("%.5f kWh, want %.5f, for %+v", got, test.kWh, spent)
				}
				if got := costs.Hours(spent.CPU[ledger.UsefulCPU]); got != 2 {
					t.Errorf("%v useful CPU-hours, want 2", got)
				}
				sameEverywhere(t, g, "at the end", j)
				chargedOnce(t, g, "at the end")

				g.Coordinator.Stop()
				g.Coordinator.Start()
				time.Sleep(peer.CheckInEvery + time.Minute)
				chargedOnce(t, g, "after a restart of the coordinator")
			})
		})
	}
}

// chargedOnce fails the test unless the submitter and the pool together pay for exactly the time that the PCs were kept awake.
// The pool has a share, because a PC stays awake for a minute after its last unit.
func chargedOnce(t *testing.T, g *gridtest.Grid, when string) {
	t.Helper()
	var want time.Duration
	for _, pc := range g.Agents {
		want += pc.Agent().Harvest().KeptAwake()
	}
	us, err := g.Accounts().PoolAwake(time.Unix(0, 0), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	pool, submitter := time.Duration(us)*time.Microsecond, time.Duration(g.Spent(g.User.Identity.ID()).Awake)*time.Microsecond
	if (pool+submitter-want).Abs() > time.Millisecond || (pool > 0) != (want > 0) || pool > time.Duration(len(g.Agents))*70*time.Second {
		t.Errorf("%s: the pool pays for %s and the submitter for %s, of %s", when, pool, submitter, want)
	}
}
