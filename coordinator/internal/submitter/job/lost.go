package job

import (
	"context"
	"maps"
	"slices"

	"idlegrid/agent/peer/blobs"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
)

// lostReason is the reason in the row of a unit that runs again because its result is lost.
const lostReason = "all copies of its result are damaged or lost; it is being recomputed"

// reportLost reports the packs that no peer supplied to their stewards, which reopen the units of those that are lost.
func (f *fetcher) reportLost(ctx context.Context) {
	missing := map[jobs.ShardID]map[jobs.Digest][]int{}
	for i, reports := range f.tried {
		if !f.rows[i].Unavailable() {
			continue
		}
		shard := progress.ShardOf(*f.Units[i].Run, f.Units[i].Index)
		if missing[shard] == nil {
			missing[shard] = map[jobs.Digest][]int{}
		}
		for _, report := range reports { // A steward reopens a unit only when the packs of all its runs are lost.
			missing[shard][report.Pack.Digest] = append(missing[shard][report.Pack.Digest], i)
		}
	}
	for shard, packs := range missing {
		for batch := range slices.Chunk(slices.Collect(maps.Keys(packs)), blobs.MaxHave) {
			for _, pack := range f.job.client.Progress.Recheck(ctx, shard, batch) {
				for _, i := range packs[pack] {
					f.rows[i].Reason, f.rows[i].Absence = lostReason, results.Lost
				}
			}
		}
	}
}
