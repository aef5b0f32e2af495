package gridclient

import (
	"cmp"
	"context"
	"fmt"
	"slices"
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
	err := g.pullReports(ctx, shard)
	if err == nil && g.isSealedWithoutReports(shard) {
		return ErrKeepersOff
	}
	return err
}

func (g *Client) pullReports(ctx context.Context, shard jobs.ShardID) error {
	cancelled, sealed := g.Store.UnarchivedOver(shard.Job)
	if cancelled || sealed {
		if keepers := g.ShardSummary(ctx, shard).GetKeepers(); len(keepers) > 0 {
			return g.pullArchived(ctx, shard, keepers)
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
		if sealed && jobs.KindOf(err) == jobs.Unavailable {
			return ErrKeepersOff
		}
		return fmt.Errorf("no steward of %s answers: %w", shard, err)
	}
	return context.Cause(ctx)
}

// ErrKeepersOff means that the units of an ended job cannot be read now.
var ErrKeepersOff = records.ErrKeepersOff

// pullArchived asks a shard's keepers, and then the stewards that have its tally. Those refuse if they lack reports, whereas any
// other steward would send the part that it has.
func (g *Client) pullArchived(ctx context.Context, shard jobs.ShardID, keepers [][]byte) error {
	const enough = 2 // One may have lost its disk.
	members := g.Members()
	err := g.pullFromFirst(ctx, records.Keepers(keepers, members), enough, recordfetch.Reports(shard))
	for _, m := range peer.Stewards(shard, members) {
		if err == nil {
			break
		}
		if reply, askErr := g.Summary(ctx, shard, m); askErr == nil && len(reply.GetKeepers()) > 0 {
			err = g.pull(ctx, m, recordfetch.Reports(shard))
		}
	}
	if jobs.KindOf(err) == jobs.Unavailable {
		err = ErrKeepersOff
	}
	return cmp.Or(context.Cause(ctx), err)
}

// isSealedWithoutReports detects stewards that have never had a shard's reports. An original is sealed only after its units have run.
func (g *Client) isSealedWithoutReports(shard jobs.ShardID) bool {
	job, err := g.Store.Job(shard.Job)
	_, sealed := g.Store.UnarchivedOver(shard.Job)
	return sealed && err == nil && job.Manifest.Rerun == nil && !slices.Contains(g.Store.OwnShards(), shard)
}

// storeSink makes a store a recordfetch.Sink.
type storeSink struct{ *records.Store }

// Has implements recordfetch.Sink. After a read error the record is pulled, and Add repeats the lookup and returns its error.
func (s storeSink) Has(id jobs.Digest) bool {
	has, err := s.Query().Has(id)
	return has && err == nil
}
