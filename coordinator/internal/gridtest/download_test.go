package gridtest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/gridclient/waiting"
	userjob "idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

// Results reach the folder while the job runs. Agents learn that they may evict them only if the submitter allows it.
func TestDownloadWhileRunning(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		large := record.Outcome{Files: []record.File{{Path: "large", Data: make([]byte, 33<<20)}}}
		g.Work(func(u gridtest.Unit) gridtest.Result {
			if u.Number == 0 {
				return gridtest.Result{Takes: time.Minute, Outcome: large}
			}
			return gridtest.Result{Takes: time.Hour}
		})
		j, ctx, dir := g.Submit(2), context.Background(), g.T.TempDir()
		c, job := connect(g, j)
		defer c.Close()
		for _, release := range []bool{false, true} {
			sink := &collect.Folder{Dir: dir, Label: whole(c, job).Label()}
			waiting, stop := context.WithTimeout(ctx, 5*time.Minute)
			_, waitErr := collect.Run(waiting, whole(c, job), sink, collect.Options{Until: collect.Finished, Release: release})
			if stop(); !errors.Is(waitErr, context.DeadlineExceeded) {
				t.Fatal(waitErr)
			}
			var units []ledger.Unit
			err := c.Progress.EachOwnUnit(ctx, job, func(_ uint64, u ledger.Unit) { units = append(units, u) })
			folder, openErr := sink.Open()
			if err != nil || openErr != nil {
				t.Fatal(err, openErr)
			}
			if _, ok := folder.Verified(0); folder.Close() != nil || !ok || j.Done() {
				t.Errorf("unit 0 saved: %t, job done: %t", ok, j.Done())
			}
			if evictable := testenv.Must(g.Agents[0].Node().Store.Query().Fetched(j.ID, units[0].From.Pack.Digest)); evictable != release {
				t.Errorf("release %t, evictable %t", release, evictable)
			}
		}
	})
}

// whole returns a job with its retries.
func whole(c *gridclient.Client, job records.Job) *userjob.Job {
	return userjob.Of(c, job, userjob.Options{})
}

// downloadJob fills a new results folder, which the caller closes.
func downloadJob(g *gridtest.Grid, c *gridclient.Client, job records.Job, until collect.Until) (*results.Folder, error) {
	sink := &collect.Folder{Dir: g.T.TempDir(), Label: whole(c, job).Label()}
	if _, err := collect.Run(g.T.Context(), whole(c, job), sink, collect.Options{Until: until}); err != nil {
		return nil, errors.Join(err, sink.Close())
	}
	return sink.Open()
}

// reasonsFor returns what keeps agents from each of some jobs.
func reasonsFor(g *gridtest.Grid, c *gridclient.Client, list ...records.Job) (reasons [][]why.Reason, err error) {
	all, err := waiting.Explanations(g.T.Context(), c.Conn, list)
	for _, e := range all {
		reasons = append(reasons, e.Reasons)
	}
	return reasons, err
}

// connect returns the user's client and a job as it sees it.
func connect(g *gridtest.Grid, j *gridtest.Job) (*gridclient.Client, records.Job) {
	g.T.Helper()
	c, err := g.User.Connect()
	if err != nil {
		g.T.Fatal(err)
	}
	job, err := c.Jobs.FindJob(context.Background(), j.ID.String())
	if err != nil {
		g.T.Fatal(err, c.Close())
	}
	return c, job
}

// The first agents are drained before the last one has run any unit, so only that one has all records.
func TestResultsOfADrainedPool(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		for _, m := range g.Agents[:2] {
			setDrained(g, m.Node().ID(), true, true)
		}
		time.Sleep(time.Minute)
		done := g.Submit(4)
		done.Await(time.Hour)
		g.Work(func(gridtest.Unit) gridtest.Result { return gridtest.Result{Takes: time.Hour} })
		waiting := g.Submit(1)
		time.Sleep(time.Minute)
		setDrained(g, g.Agents[2].Node().ID(), true, true)
		time.Sleep(time.Minute)

		if outcomes, err := done.Read(); err != nil || len(outcomes) != 4 {
			t.Errorf("%d results: %v", len(outcomes), err)
		}
		c, job := connect(g, done)
		defer c.Close()
		s := c.Progress.Status(g.T.Context(), job)
		if c.Progress.Settle(g.T.Context(), job, &s); s.State != progress.StateDone || !s.Over() {
			t.Errorf("status: %+v", s)
		}
		if err := c.Files.FetchFile(g.T.Context(), job.ID, job.Manifest.Program); err != nil {
			t.Error(err)
		}
		job, err := c.Jobs.FindJob(g.T.Context(), waiting.ID.String())
		if err != nil {
			t.Fatal(err)
		}
		reasons, err := reasonsFor(g, c, job)
		if err != nil || len(reasons[0]) != 1 || reasons[0][0].Code != "no_cores_offered" {
			t.Errorf("why the other job waits: %+v, %v", reasons, err)
		}
	})
}

func TestDownloadOfSeveralWindows(t *testing.T) {
	testenv.Slow(t)
	gridtest.Long(t)
	const units = 16384 + 100
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		g.Work(func(u gridtest.Unit) gridtest.Result {
			return gridtest.Result{Outcome: record.Outcome{Stdout: fmt.Append(nil, u.Number)}}
		})
		j := g.Submit(units, func(m *manifest.Manifest) { m.Bundle = 1000 })
		j.Await(time.Hour)
		c, job := connect(g, j)
		defer c.Close()
		folder, err := downloadJob(g, c, job, collect.Now)
		if err != nil {
			t.Fatal(err)
		}
		defer folder.Close()
		for _, unit := range []uint64{0, 16383, 16384, units - 1} {
			var stdout strings.Builder
			if err := folder.CopyOutput(unit, &stdout, &stdout); err != nil || stdout.String() != fmt.Sprint(unit) {
				t.Errorf("unit %d printed %q: %v", unit, &stdout, err)
			}
		}
		if row, found := folder.Rows().Find(func(r results.Row) bool { return r.Status != ledger.Accepted }); found {
			t.Errorf("%+v", row)
		}
	})
}
