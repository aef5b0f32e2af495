package gridtest_test

import (
	"context"
	"testing"
	"time"

	"idlegrid/coordinator/internal/gridclient"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

// Results reach the folder while the job runs. Agents learn that they may evict them only if the submitter allows it.
func TestDownloadWhileRunning(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		large := record.Outcome{Files: []record.File{{Path: "large", Data: make([]byte, 33<<20)}}}
		g.Work(func(u gridtest.Unit) gridtest.Result {
			if u.Number == 0 {
				return gridtest.Result{Takes: time.Minute, Outcome: large}
			}
			return gridtest.Result{Takes: time.Hour}
		})
		j, ctx, dir := g.Submit(2), context.Background(), g.T.TempDir()
		c, err := g.User.Connect()
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		job, err := c.FindJob(ctx, j.ID.String())
		if err != nil {
			t.Fatal(err)
		}
		for _, release := range []bool{false, true} {
			stop := (&gridclient.Download{Client: c, Job: job, Dir: dir, Release: release, Notify: func(string) {}}).Start(ctx)
			time.Sleep(5 * time.Minute)
			stop()
			var units []ledger.Unit
			err := c.EachOwnUnit(ctx, job, func(_ uint64, u ledger.Unit) { units = append(units, u) })
			folder, openErr := gridclient.OpenFolder(dir, job, nil)
			if err != nil || openErr != nil {
				t.Fatal(err, openErr)
			}
			if _, ok := folder.Verified(0); folder.Close() != nil || !ok || j.Done() {
				t.Errorf("unit 0 saved: %t, job done: %t", ok, j.Done())
			}
			if evictable := g.Agents[0].Node().Store.Fetched(j.ID, units[0].From.Pack.Digest); evictable != release {
				t.Errorf("release %t, evictable %t", release, evictable)
			}
		}
	})
}
