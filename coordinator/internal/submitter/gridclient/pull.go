package gridclient

import (
	"context"
	"fmt"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
)

// LoadJobs fetches the manifests of this person's live jobs, and what ended any, from two peers: of two one may
// be behind.
func (g *Client) LoadJobs(ctx context.Context) error { return g.loadJobsFrom(ctx, g.Members()) }

// loadJobsFrom is LoadJobs from the first two of the given peers that answer.
func (g *Client) loadJobsFrom(ctx context.Context, members []peer.Member) error {
	ask := func(ctx context.Context, i int) error { return g.pull(ctx, members[i], records.Scope{}) }
	answers, err := question{enough: 2, hedge: hedgeAfter, ask: ask}.of(ctx, len(members))
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if answers == 0 {
		if err == nil {
			err = jobs.Errorf(jobs.Unavailable, "the pool is empty")
		}
		return fmt.Errorf("list the jobs: %w", err)
	}
	return nil
}

// pull fetches records from a peer that may take its time for many, as long as it goes on.
func (g *Client) pull(ctx context.Context, from peer.Member, scope records.Scope) error {
	return g.Call(ctx, from, func(ctx context.Context, conn grpc.ClientConnInterface) error { return g.Store.Pull(ctx, conn, scope) })
}

// PullShard fetches the reports of a shard from its recordSources.
func (g *Client) PullShard(ctx context.Context, shard jobs.ShardID) error {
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
	ask := func(ctx context.Context, i int) error {
		return g.pull(ctx, stewards[i], records.Scope{Shard: shard, Reports: true})
	}
	answers, err := question{enough: enough, hedge: hedgeAfter, ask: ask}.of(ctx, len(stewards))
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if answers == 0 {
		if err == nil {
			err = jobs.Errorf(jobs.Unavailable, "the pool has no agent that could keep it")
		}
		return fmt.Errorf("no steward of %s answers: %w", shard, err)
	}
	return nil
}
