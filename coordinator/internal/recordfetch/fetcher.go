// Package recordfetch brings a reader's records up to date from peers. It serves gridctl, the Go and Python clients, the web UI and
// the coordinator's audit log.
//
// A fetch has two steps. The peer lists the IDs that it has added since the reader's cursor, and the reader then pulls the records
// that it lacks. So a second steward, a restarted one or a replacement costs only a list of IDs, and an interrupted fetch loses
// nothing.
//
// Nothing is cached between commands, so a command that names no job fetches all of its user's jobs. Shell completion asks only for
// the last 50 (completedJobs in package ctl).
package recordfetch

import (
	"context"
	"maps"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// cursorLife is how long an unused cursor is kept.
const cursorLife = time.Hour

// Sink verifies and keeps records, as a records.Store does.
type Sink interface {
	Has(id jobs.Digest) bool
	Add(ctx context.Context, offers []records.WithChains, fresh bool) (kept []jobs.Digest, refused []records.Refusal, err error)
}

// Query selects records. The zero value selects the manifests and statements of all jobs that the reader may see.
type Query struct {
	Scope records.Scope
	Jobs  *gridv1.JobFilter // optional, for the scope of manifests and statements
}

// Reports selects the reports of a shard.
func Reports(shard jobs.ShardID) Query {
	return Query{Scope: records.Scope{Shard: shard, Reports: true}}
}

func (q Query) request() *gridv1.PullRequest {
	if q.Scope.Reports {
		return &gridv1.PullRequest{Scope: records.ShardToProto(q.Scope.Shard)}
	}
	return &gridv1.PullRequest{Scope: &gridv1.Scope{}}
}

// usesCursor is false for a search, which may later select a job that is older than its cursor.
func (q Query) usesCursor() bool {
	return q.Jobs.GetRecent() == 0 && len(q.Jobs.GetNameChecksums()) == 0
}

// Fetcher fills one Sink. Simultaneous fetches from several peers share the work.
type Fetcher struct {
	sink         Sink
	stallTimeout time.Duration
	claims       claims

	mu      sync.Mutex // guards everything below
	cursors map[source]position
	pruned  time.Time
}

type source struct {
	peer  jobs.AgentID
	scope records.Scope
}

// position is how far the sink has a source's records that a filter selects.
type position struct {
	filter *gridv1.JobFilter
	cursor []byte
	saved  time.Time
}

// New returns a fetcher that gives up on a peer which supplies no further valid record for stallTimeout.
func New(sink Sink, stallTimeout time.Duration) *Fetcher {
	return &Fetcher{sink: sink, stallTimeout: stallTimeout, cursors: map[source]position{}}
}

// Fetch adds the selected records that a peer has and the sink lacks.
func (f *Fetcher) Fetch(ctx context.Context, from jobs.AgentID, conn grpc.ClientConnInterface, q Query) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(f.stallTimeout, func() {
		cancel(jobs.Errorf(jobs.Unavailable, "peer %s has sent no further record for %s", from.Short(), f.stallTimeout))
	})
	defer stall.Stop()
	t := &transfer{Fetcher: f, conn: conn, query: q, partSize: minPart, received: map[jobs.Digest]bool{}, progressed: func() { stall.Reset(f.stallTimeout) }}
	cursor, err := t.run(ctx, f.cursor(from, q))
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err == nil && q.usesCursor() {
		f.saveCursor(from, q, cursor)
	}
	return err
}

func (f *Fetcher) cursor(from jobs.AgentID, q Query) []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	if p := f.cursors[source{from, q.Scope}]; proto.Equal(p.filter, q.Jobs) {
		return p.cursor
	}
	return nil
}

func (f *Fetcher) saveCursor(from jobs.AgentID, q Query, cursor []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.pruned) > cursorLife {
		maps.DeleteFunc(f.cursors, func(_ source, p position) bool { return time.Since(p.saved) > cursorLife })
		f.pruned = time.Now()
	}
	f.cursors[source{from, q.Scope}] = position{filter: q.Jobs, cursor: cursor, saved: time.Now()}
}
