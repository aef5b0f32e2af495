package catalog

import (
	"context"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/recordfetch"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/jobs"
)

const (
	// pullStallTimeout ends a pull from a peer that keeps sending, but supplies no further valid record. A silent peer gets connection.CallTimeout.
	pullStallTimeout = 2 * time.Minute
	// extraPulls bounds the peers that are asked in addition while a pull takes long. Each one makes a slow link slower.
	extraPulls = 2
)

// Pull fetches the selected records that a peer has and the client lacks.
func (c *Catalog) Pull(ctx context.Context, from peer.Member, q recordfetch.Query) error {
	return c.conn.Call(ctx, from, func(ctx context.Context, conn grpc.ClientConnInterface) error {
		return c.fetcher.Fetch(ctx, from.ID, conn, q)
	})
}

// PullFromFirst pulls from the first members that answer, until enough have. It fails only if none does.
func (c *Catalog) PullFromFirst(ctx context.Context, members []peer.Member, enough int, q recordfetch.Query) error {
	if len(members) == 0 {
		return jobs.Errorf(jobs.Unavailable, "the pool has no agent that could keep it")
	}
	running := semaphore.NewWeighted(int64(enough + extraPulls))
	ask := func(ctx context.Context, i int) error {
		if err := running.Acquire(ctx, 1); err != nil {
			return err
		}
		defer running.Release(1)
		return c.Pull(ctx, members[i], q)
	}
	_, err := connection.AskPeers(ctx, len(members), enough, ask)
	return err
}

// storeSink makes a store a recordfetch.Sink.
type storeSink struct{ *records.Store }

// Has implements recordfetch.Sink. After a read error the record is pulled, and Add repeats the lookup and returns its error.
func (s storeSink) Has(id jobs.Digest) bool {
	has, err := s.Query().Has(id)
	return has && err == nil
}
