package gridclient

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/recordfetch"
	"idlegrid/jobs"
)

const (
	// pullStallTimeout ends a pull from a peer that keeps sending, but supplies no further valid record. A silent peer gets CallTimeout.
	pullStallTimeout = 2 * time.Minute
	// extraPulls bounds the peers that are asked in addition while a pull takes long. Each one makes a slow link slower.
	extraPulls = 2
)

// pull fetches the selected records that a peer has and the client lacks.
func (g *Client) pull(ctx context.Context, from peer.Member, q recordfetch.Query) error {
	return g.Call(ctx, from, func(ctx context.Context, conn grpc.ClientConnInterface) error {
		return g.fetcher.Fetch(ctx, from.ID, conn, q)
	})
}

// pullFromFirst pulls from the first members that answer, until enough have. It fails only if none does.
func (g *Client) pullFromFirst(ctx context.Context, members []peer.Member, enough int, q recordfetch.Query) error {
	if len(members) == 0 {
		return jobs.Errorf(jobs.Unavailable, "the pool has no agent that could keep it")
	}
	running := semaphore.NewWeighted(int64(enough + extraPulls))
	ask := func(ctx context.Context, i int) error {
		if err := running.Acquire(ctx, 1); err != nil {
			return err
		}
		defer running.Release(1)
		return g.pull(ctx, members[i], q)
	}
	_, err := question{enough: enough, hedge: hedgeAfter, ask: ask}.of(ctx, len(members))
	return err
}

// PullShard fetches the new reports of a shard from its recordSources, or from its keepers if the job is archived.
func (g *Client) PullShard(ctx context.Context, shard jobs.ShardID) error {
	if cancelled, sealed := g.Store.Over(shard.Job); cancelled || sealed {
		if keepers := g.ShardSummary(ctx, shard).GetKeepers(); len(keepers) > 0 {
			return g.pullFromKeepers(ctx, shard, records.Keepers(keepers, g.Members()))
		}
	}
	offline := g.awaitRecords(ctx, shard)
	stewards, enough := recordSources(shard, g.Members())
	if offline > 0 && ctx.Err() == nil {
		if len(stewards) == 0 {
			return errOffline(ctx, offline)
		}
		if mayWake(ctx) {
			g.noteSleepers(&g.sleepers.offline, unreachableText(offline))
		}
	}
	if err := g.pullFromFirst(ctx, stewards, enough, recordfetch.Reports(shard)); err != nil && ctx.Err() == nil {
		return fmt.Errorf("no steward of %s answers: %w", shard, err)
	}
	return context.Cause(ctx)
}

func (g *Client) pullFromKeepers(ctx context.Context, shard jobs.ShardID, keepers []peer.Member) error {
	const enough = 2 // One may have lost its disk.
	if len(keepers) == 0 {
		return records.ErrKeepersOff(shard.Job)
	}
	if err := g.pullFromFirst(ctx, keepers, enough, recordfetch.Reports(shard)); err != nil && ctx.Err() == nil {
		return fmt.Errorf("read the units of %s: %w", shard, err)
	}
	return context.Cause(ctx)
}
