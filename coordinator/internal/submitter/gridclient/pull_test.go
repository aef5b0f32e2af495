package gridclient_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/jobs"
)

func TestAnArchivedShardComesFromItsKeepers(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Second))
		ctx, j, keepers := g.T.Context(), g.Submit(3), g.On()
		j.Await(time.Hour)
		reports := records.Scope{Shard: jobs.ShardID{Job: j.ID}, Reports: true}
		newClient := func() (*gridclient.Client, records.Job) {
			c := connect(g)
			job, err := c.Jobs.FindJob(ctx, j.ID.String())
			check(g, err)
			return c, job
		}
		c, job := newClient()
		_, err := c.Publisher.Seal(ctx, job)
		check(g, err)
		time.Sleep(15 * time.Minute) // The coordinator archives the job.
		want, err := keepers[0].Node().Store.Query().IDs(reports)
		check(g, err)
		for _, m := range keepers {
			m.Stop()
		}
		for range peer.Copies {
			g.Add(peer.AlwaysOn).Start()
		}
		time.Sleep(2 * time.Minute)

		c, _ = newClient()
		if n := len(c.Progress.ShardSummary(ctx, reports.Shard).GetKeepers()); n != len(keepers) {
			g.T.Fatalf("the tally names %d keepers", n)
		}
		if err := c.Progress.PullShard(ctx, reports.Shard); !errors.Is(err, progress.ErrKeepersOff) {
			g.T.Errorf("without keepers: %v", err)
		}
		keepers[1].Start()
		g.AwaitPool(peer.Copies + 1)
		c, _ = newClient()
		check(g, c.Progress.PullShard(ctx, reports.Shard))
		if got, err := c.Jobs.Store.Query().IDs(reports); err != nil || len(got) == 0 || !slices.Equal(got, want) {
			g.T.Errorf("with one keeper: got %v, %v; want %v", got, err, want)
		}
	})
}
