package gridtest_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

// TestResultsLargerThanThePool runs a job whose results do not fit. Other jobs still run, the job finishes when its submitter
// has fetched some, and after a cancel its results make room for the next job.
func TestResultsLargerThanThePool(t *testing.T) {
	testenv.Slow(t)
	gridtest.Long(t)
	const quota, result, units = 64 << 20, 2 << 20, 36
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		for range 2 {
			m := g.Add(peer.AlwaysOn)
			m.Quota = quota
			m.Start()
		}
		g.AwaitPool(2)
		large := []byte("writes large results")
		g.Work(func(u gridtest.Unit) gridtest.Result {
			r := gridtest.Result{Takes: 20 * time.Second, Outcome: gridtest.Compute(u.Program, u.Number)}
			if u.Program == jobs.DigestOf(large) {
				r.Outcome.Files = []record.File{{Path: time.Now().Format("150405"), Data: make([]byte, result)}}
			}
			return r
		})
		j := g.User.SubmitProgram(large, units, singleUnits)
		time.Sleep(10 * time.Minute)
		if n := j.Accepted(); n < units/2 || n == units {
			g.T.Fatalf("%d of %d units are accepted", n, units)
		}
		started := g.Started()
		small := g.Submit(4, singleUnits)
		small.Await(2 * time.Minute)
		small.Complete()
		time.Sleep(10 * time.Minute)
		if n := g.Started() - started; n != 4 {
			g.T.Errorf("%d units started in a full pool, expected only the 4 small ones", n)
		}

		fetched := record.Fetched{Job: j.ID, Packs: slices.Collect(maps.Keys(packHolders(g, j)))}
		push(t, j.By, g.Agents[0], records.WithChains{
			Record: records.Record{Envelope: record.Sign(record.TypeFetched, fetched.Encode(), j.By.Identity.Key)},
			Chains: [][][]byte{j.By.Identity.Chain},
		})
		j.Await(5 * time.Minute)
		started = g.Started()
		time.Sleep(80 * time.Minute)
		if g.Started() != started {
			g.T.Error("evicted results that the submitter has were recomputed")
		}

		j.Cancel()
		g.User.SubmitProgram(large, 24, singleUnits).Await(5 * time.Minute)
	})
}
