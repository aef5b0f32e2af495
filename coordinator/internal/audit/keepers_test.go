package audit

import (
	"io"
	"log/slog"
	"testing"

	"google.golang.org/protobuf/proto"

	"idlegrid/coordinator/internal/jobtest"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestRunsOfAnArchivedJobNeedAllCountedReports(t *testing.T) {
	for counted, want := range map[uint64]bool{0: true, 1: false} {
		pool := jobtest.NewPool(t, 4)
		agents := pool.Agents()
		agents[0].Draining = true // It keeps the second shard, and is not a steward.
		pool.SetAgents(agents)
		job := pool.Admit("sharded", func(m *manifest.Manifest) { m.Units = manifest.ShardBundles + 1 })
		pool.Archive(job.ID, &gridv1.ShardTally{}, &gridv1.ShardTally{Reports: counted, Keepers: [][]byte{agents[0].ID[:]}})
		var askedKeeper [2]bool
		pool.Answer = func(to jobs.AgentID, _ string, request any) (proto.Message, error) {
			if pull, ok := request.(*gridv1.PullRequest); ok && to == agents[0].ID {
				askedKeeper[pull.GetScope().GetShard()] = true
			}
			return nil, io.EOF // an empty listing
		}
		f := &Follower{grid: Grid{Store: pool.Store, Members: pool.Members, Dial: pool.Dial}, log: slog.New(slog.DiscardHandler)}
		if _, complete := f.collect(t.Context(), job, map[jobs.AgentID]bool{}); complete != want || askedKeeper != [2]bool{false, true} {
			t.Errorf("%d counted reports, none supplied: complete %t, keeper asked for the shards %v", counted, complete, askedKeeper)
		}
	}
}
