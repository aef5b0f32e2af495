package gridtest_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

// packHolders returns the packs of a job of one shard, each with the running agents that have it.
func packHolders(g *gridtest.Grid, j *gridtest.Job) map[jobs.Digest][]*gridtest.Machine {
	g.T.Helper()
	shard := jobs.ShardID{Job: j.ID}
	store := j.Stewards(shard)[0].Node().Store
	packs := map[jobs.Digest][]*gridtest.Machine{}
	for _, id := range testenv.Must(store.Query().IDs(records.Scope{Shard: shard, Reports: true})) {
		report, _, _, err := store.Holders(id)
		if err != nil {
			g.T.Fatal(err)
		}
		if pack := report.Pack; !pack.IsZero() {
			packs[pack.Digest] = slices.DeleteFunc(g.On(), func(m *gridtest.Machine) bool { return !m.Node().Blobs.Has(pack.Digest) })
		}
	}
	return packs
}

// expectAvailable checks that every steward accepts a result for each unit that a running agent has.
func expectAvailable(g *gridtest.Grid, j *gridtest.Job) {
	g.T.Helper()
	shard, holders := jobs.ShardID{Job: j.ID}, packHolders(g, j)
	for _, m := range j.Stewards(shard) {
		err := m.Node().Store.WithLedger(shard, func(l *ledger.Ledger) {
			for n := range j.Manifest.Units {
				if u := l.Unit(n, time.Now()); u.Status != ledger.Accepted || len(holders[u.From.Pack.Digest]) == 0 {
					g.T.Errorf("%s: unit %d is %s, and no agent has its result", m.IP, n, u.Status)
				}
			}
		})
		if err != nil {
			g.T.Fatal(err)
		}
	}
}

func singleUnits(m *manifest.Manifest) { m.Bundle, m.Expires = 1, m.Created.Add(24*time.Hour) }

func TestLostResultsAreRecomputed(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		j := g.Submit(20, singleUnits)
		j.Await(time.Minute)
		time.Sleep(5 * time.Minute)
		for _, m := range g.Agents {
			m.Stop()
			if err := os.RemoveAll(filepath.Join(m.State, "blobs")); err != nil {
				g.T.Fatal(err)
			}
		}
		for _, m := range g.Agents {
			m.Start()
		}
		g.AwaitPool(3)
		time.Sleep(2 * time.Minute)
		expectAvailable(g, j)
		time.Sleep(20 * time.Minute)
		j.Each(2, 3)
	})
}

// TestResultsOfVanishedServers takes away all holders of one pack. Its units run again, but not during a reboot.
func TestResultsOfVanishedServers(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 6, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(2 * time.Second))
		j := g.Submit(120, singleUnits)
		j.Await(time.Minute)
		first := g.Coordinator.Stewards(j)[0]
		for _, holders := range packHolders(g, j) {
			if !slices.Contains(holders, first) {
				for _, m := range holders {
					g.Net.Stop(m.IP) // all at once, so that none is copied from
				}
				for _, m := range holders {
					m.Cut()
				}
				break
			}
		}
		started := g.Started()
		time.Sleep(10 * time.Minute)
		if _, err := j.Read(); err == nil || g.Started() != started {
			g.T.Fatalf("after ten minutes %d units ran again, and reading gives %v", g.Started()-started, err)
		}
		time.Sleep(20 * time.Minute)
		expectAvailable(g, j)
	})
}

// TestThirdCopyFollowsSoon runs a job while gossip still lists a dead holder, so that results are accepted with two copies.
func TestThirdCopyFollowsSoon(t *testing.T) {
	gridtest.Run(t, 4, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Second))
		j := g.Submit(140, singleUnits)
		g.Eventually(time.Minute, "the job has begun", func() bool { return j.Accepted() > 0 })
		dead := g.Coordinator.Stewards(j)[2]
		dead.Cut()
		time.Sleep(90 * time.Second)
		j.Complete()
		for pack, holders := range packHolders(g, j) {
			if _, err := os.Stat(filepath.Join(dead.State, "blobs", pack.String())); err == nil {
				holders = append(holders, dead)
			}
			if len(holders) < peer.Copies {
				g.T.Errorf("pack %s has %d copies", pack, len(holders))
			}
		}
	})
}

// The download that finds all copies of some results damaged starts their recomputation, and can wait for it.
func TestReaderOfDamagedResultsStartsRecomputation(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 4, func(g *gridtest.Grid) {
		for _, waits := range []bool{false, true} {
			g.Work(gridtest.Takes(2 * time.Second))
			j := g.Submit(8, singleUnits)
			j.Await(time.Minute)
			time.Sleep(5 * time.Minute)
			for pack, holders := range packHolders(g, j) {
				for _, m := range holders {
					if err := os.WriteFile(filepath.Join(m.State, "blobs", pack.String()), []byte("damaged"), 0o600); err != nil {
						g.T.Fatal(err)
					}
				}
			}
			c, err := g.User.Connect()
			if err != nil {
				g.T.Fatal(err)
			}
			defer c.Close()
			job, err := c.Jobs.FindJob(g.T.Context(), j.ID.String())
			if err != nil {
				g.T.Fatal(err)
			}
			until, status, reason := collect.Now, ledger.Open, "being recomputed"
			if waits {
				until, status, reason = collect.Finished, ledger.Accepted, ""
			}
			began := time.Now()
			folder, err := downloadJob(g, c, job, until)
			if err != nil {
				g.T.Fatal(err)
			}
			defer folder.Close()
			for row := range folder.Rows().All() {
				if row.Status != status || !strings.Contains(row.Reason, reason) {
					g.T.Errorf("waits %t: %+v", waits, row)
				}
			}
			time.Sleep(time.Until(began.Add(30 * time.Second)))
			expectAvailable(g, j)
			if took := time.Since(began); took > 30*time.Second {
				g.T.Errorf("the download took %s", took)
			}
		}
	})
}

// After several losses a unit has several runs. The download must report all their packs, and not only the last that it tried.
func TestResultsThatAreLostRepeatedlyAreRecomputed(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 4, func(g *gridtest.Grid) {
		g.Work(func(u gridtest.Unit) gridtest.Result { // Each run gives another pack.
			return gridtest.Result{Takes: 2 * time.Second, Outcome: record.Outcome{Stdout: fmt.Append(nil, u.Number, time.Now())}}
		})
		j := g.Submit(8, singleUnits)
		j.Await(time.Minute)
		c, job := connect(g, j)
		defer c.Close()
		for loss := range 3 {
			time.Sleep(time.Minute)
			damageAllPacks(g, j)
			folder, err := downloadJob(g, c, job, collect.Finished)
			if err != nil {
				g.T.Fatal(err)
			}
			row, missing := folder.Rows().Find(func(r results.Row) bool { return r.Status != ledger.Accepted })
			if err := folder.Close(); err != nil || missing {
				g.T.Fatalf("loss %d: %+v, %v", loss+1, row, err)
			}
		}
	})
}

// The second download rules on the recomputed outcome, so the result of a third run cannot replace it. The failed unit is
// delivered again in every round, which must not look like progress.
func TestWaitEndsIfARuledResultIsLost(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(func(u gridtest.Unit) gridtest.Result {
			if u.Number == 1 {
				return gridtest.Result{Takes: time.Second, Outcome: record.Outcome{ExitCode: 2}, Failure: jobs.Failure{Kind: jobs.FailureExit, Text: "exit code 2"}}
			}
			return gridtest.Result{Takes: 2 * time.Second, Outcome: record.Outcome{Stdout: fmt.Append(nil, time.Now())}}
		})
		j := g.Submit(2)
		j.Await(10 * time.Minute)
		c, job := connect(g, j)
		defer c.Close()
		for i, step := range []struct{ lose, delivered bool }{{true, true}, {false, true}, {true, false}} {
			if time.Sleep(time.Minute); step.lose {
				damageAllPacks(g, j)
			}
			began := time.Now()
			folder, err := downloadJob(g, c, job, collect.Finished)
			if err != nil {
				g.T.Fatal(err)
			}
			row := folder.Rows().At(0)
			if err := folder.Close(); err != nil || (row.Status == ledger.Accepted) != step.delivered || time.Since(began) > 5*time.Minute {
				g.T.Fatalf("download %d, after %s: %+v, %v", i+1, time.Since(began), row, err)
			}
		}
	})
}

func damageAllPacks(g *gridtest.Grid, j *gridtest.Job) {
	for pack, holders := range packHolders(g, j) {
		for _, m := range holders {
			if err := os.WriteFile(filepath.Join(m.State, "blobs", pack.String()), []byte("damaged"), 0o600); err != nil {
				g.T.Fatal(err)
			}
		}
	}
}
