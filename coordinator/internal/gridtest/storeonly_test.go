package gridtest_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/waiting"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// startStoreOnlyPool starts a store-only agent and some office PCs whose owners are away.
func startStoreOnlyPool(g *gridtest.Grid, count int) (store *gridtest.Machine, pcs []*gridtest.Machine) {
	g.OwnersAway = true
	store = g.Add(peer.AlwaysOn)
	store.StoreOnly = true
	store.Native = func() error {
		g.T.Error("the store-only agent tests its sandbox")
		return nil
	}
	store.Start()
	for range count {
		pc := g.Add(peer.Office)
		pc.Start()
		pcs = append(pcs, pc)
	}
	g.AwaitPool(count + 1)
	return store, pcs
}

func TestResultsAreReadFromStoreOnlyAgent(t *testing.T) {
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		store, pcs := startStoreOnlyPool(g, 2)
		j := g.Submit(40)
		j.Await(5 * time.Minute)
		for _, pc := range pcs {
			pc.Stop()
		}
		g.Coordinator.Stop()
		g.AwaitPool(1)
		time.Sleep(time.Hour)
		g.Coordinator.Start() // The submitter finds the pool through it.
		g.AwaitPool(1)
		j.Complete()
		if ran := j.RanOn(store); ran != 0 {
			g.T.Errorf("the store-only agent ran %d units", ran)
		}

		for _, pc := range pcs {
			pc.Start()
		}
		g.AwaitPool(3)
		time.Sleep(5 * time.Minute)
		j.Each(1, 1)
	})
}

// In a larger pool, three PCs can be a job's stewards. They hand their reports to the store-only agent, even if all stop at once.
func TestStoreOnlyAgentTakesOverFromSleepingStewards(t *testing.T) {
	gridtest.Long(t)
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		store, pcs := startStoreOnlyPool(g, 5)
		j := g.Submit(40, withoutSteward(g, store))
		j.Await(5 * time.Minute)
		if slices.Contains(store.Stewards(j), store) {
			g.T.Fatal("the store-only agent is a steward already")
		}
		var stops sync.WaitGroup
		for _, pc := range pcs {
			stops.Go(pc.Stop)
		}
		stops.Wait()
		g.AwaitPool(1)
		j.Complete()
	})
}

// withoutSteward renames a job until its ID gives it other stewards than m.
func withoutSteward(g *gridtest.Grid, m *gridtest.Machine) func(*manifest.Manifest) {
	isSelf := func(s peer.Member) bool { return s.ID == m.Node().ID() }
	return func(job *manifest.Manifest) {
		for i := 0; ; i++ {
			job.Name = fmt.Sprint("job", i)
			payload, err := job.Encode()
			if err != nil {
				g.T.Fatal(err)
			}
			if !slices.ContainsFunc(peer.Stewards(jobs.ShardID{Job: jobs.JobID(jobs.DigestOf(payload))}, m.Node().Members()), isSelf) {
				return
			}
		}
	}
}

func TestWhyIgnoresStoreOnlyAgent(t *testing.T) {
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		store, pcs := startStoreOnlyPool(g, 1)
		time.Sleep(time.Second)
		if d := inventoryEntry(g, store.Node().ID()).GetEntry().GetDetails(); !d.GetStoreOnly() || d.GetSandbox() != "off" || d.GetNativePlatform() != "" {
			g.T.Errorf("the store-only agent reports %v", d)
		}
		if d := inventoryEntry(g, pcs[0].Node().ID()).GetEntry().GetDetails(); d == nil || d.GetStoreOnly() {
			g.T.Errorf("the PC reports %v", d)
		}
		pcs[0].Stop()
		g.AwaitPool(1)
		j := g.Submit(3)
		time.Sleep(5 * time.Second)
		asSubmitter(g, j, func(c *gridclient.Client, job records.Job) error {
			list := []records.Job{job}
			all := c.Progress.Statuses(g.T.Context(), list)
			if waiting.Explain(g.T.Context(), c.Conn, c.Files, list, all); !strings.HasPrefix(all[0].Waiting, "no agent is online to run it; 1 office PC asleep or off") {
				g.T.Errorf("the job waits because: %q", all[0].Waiting)
			}
			return nil
		})

		pcs[0].Start()
		j.Await(5 * time.Minute)
		j.Complete()
	})
}
