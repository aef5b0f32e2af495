package collect

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// restoreReports gives new stewards the reports of the results that the sink has, if they count fewer. If a report's author has lost
// power together with the former stewards, this command has the only copy in reach, and the units would run again.
//
// It leaves out the reports of other results. Their holders may be off too, and the job would then wait for those PCs.
func (c *collector) restoreReports(ctx context.Context, status job.Status) {
	if status.State == progress.StateUnknown || status.Ended() {
		return
	}
	stewards := c.currentStewards()
	if status.Accepted < c.accepted && !slices.Equal(stewards, c.stewards) {
		if err := c.pushSavedReports(ctx); err != nil && ctx.Err() == nil {
			c.note("the job's stewards have changed, and some finished units may run again; their saved results are kept: " + err.Error())
			if jobs.KindOf(err) != jobs.Denied {
				return // The next poll tries again.
			}
		}
	}
	c.stewards = stewards
}

// currentStewards lists the stewards of all shards of the job's runs.
func (c *collector) currentStewards() (ids []jobs.AgentID) {
	members := c.job.Client().Members()
	for _, run := range c.job.Runs() {
		for n := range run.Manifest.Shards() {
			for _, m := range peer.Stewards(jobs.ShardID{Job: run.ID, Shard: n}, members) {
				ids = append(ids, m.ID)
			}
		}
	}
	return ids
}

func (c *collector) pushSavedReports(ctx context.Context) error {
	saved := map[jobs.ShardID]map[jobs.Digest]bool{} // whether the sink has all results of a report
	err := c.job.EachWindow(func(w *job.Window) error {
		for i, u := range w.Units {
			if u.Pack().Blob.IsZero() {
				continue
			}
			shard := progress.ShardOf(*u.Run, u.Index)
			if saved[shard] == nil {
				saved[shard] = map[jobs.Digest]bool{}
			}
			soFar, seen := saved[shard][u.From.ID]
			saved[shard][u.From.ID] = (soFar || !seen) && c.rows.At(w.First+uint64(i)).Status == ledger.Accepted
		}
		return nil
	})
	if err != nil {
		return err
	}
	for shard, reports := range saved {
		maps.DeleteFunc(reports, func(_ jobs.Digest, isSaved bool) bool { return !isSaved })
		if len(reports) > 0 {
			err = cmp.Or(err, c.job.Client().Publisher.PushReports(ctx, shard, slices.Collect(maps.Keys(reports))))
		}
	}
	return err
}
