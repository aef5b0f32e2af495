package gridtest_test

import (
	"slices"
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs/testenv"
)

func onMeteredNetwork(seen *agent.Observation) { seen.Metered.Value = true }

// addRemote starts a machine that is in use, and alone in its subnet.
func addRemote(g *gridtest.Grid, class peer.Class, policy string, sees func(*agent.Observation)) *gridtest.Machine {
	m := g.Add(class)
	m.IP, m.Owner = "10.0.9.10", &gridtest.Owner{Policy: policy}
	m.Owner.Types(true)
	m.Owner.Sees(sees)
	m.Start()
	time.Sleep(time.Minute)
	return m
}

// storedShare runs a job with an input and a result for each unit, and returns the share of their bytes that m gets.
func storedShare(g *gridtest.Grid, m *gridtest.Machine, units int) float64 {
	const size = 64 << 10
	before := m.Node().Blobs.Usage().Bytes
	g.Work(writesFile(size))
	j := g.Submit(uint64(units), withOwnFiles(g, units, size))
	j.Await(time.Hour)
	time.Sleep(10 * time.Minute) // for repair
	expectFiles(g, j, size)
	return copies(m.Node().Blobs.Usage().Bytes-before, int64(2*units*size))
}

func TestRemoteLaptopShare(t *testing.T) {
	testenv.Nightly(t)
	for _, test := range []struct {
		name string
		sees func(*agent.Observation)
		most float64
	}{{"on a VPN", nil, 0.07}, {"metered", onMeteredNetwork, 0}} { // The bound leaves room for a few packs of many results.
		runSites(t, []site{{subnet: homeSubnet, servers: 2, pcs: 12}}, func(g *gridtest.Grid) {
			share := storedShare(g, addRemote(g, peer.Laptop, "", test.sees), 600)
			if g.T.Logf("figure: %s: the laptop stores %.1f %% of the job's data", test.name, 100*share); share > test.most {
				g.T.Errorf("expected at most %.0f %%", 100*test.most)
			}
		})
	}
}

// In a pool of three, the PC would otherwise store every blob and every shard.
func TestMeteredPCStoresNothing(t *testing.T) {
	runSites(t, []site{{subnet: homeSubnet, servers: 2}}, func(g *gridtest.Grid) {
		pc := addRemote(g, peer.Office, "metered: false", onMeteredNetwork)
		expectEligible := func(want bool) {
			g.T.Helper()
			g.Eventually(2*time.Minute, "the pool knows whether the PC stores data", func() bool {
				return want == slices.ContainsFunc(g.Coordinator.Node().Members(), func(m peer.Member) bool { return m.ID == pc.Node().ID() && m.Eligible() })
			})
		}
		expectEligible(false)
		if share := storedShare(g, pc, 4); share > 0 || len(pc.Node().Store.OwnShards()) > 0 {
			g.T.Errorf("it stores %.0f %% of the data, or a shard", 100*share)
		}
		pc.Owner.Sees(nil)
		expectEligible(true)
		pc.Owner.Sees(onMeteredNetwork)
		expectEligible(false)
		if err := pc.Owner.RewritePolicy("metered: true"); err != nil {
			g.T.Fatal(err)
		}
		expectEligible(true)
	})
}
