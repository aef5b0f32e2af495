// Package archiver signs the tallies of ended jobs, which lets all peers archive them. deploy/docs/design.md has the design.
//
// # Tallies
//
// A minute after a job is sealed or cancelled, so that its last reports have arrived (archiveAfter), the archiver asks the stewards of each
// shard to count their reports. Most of them must agree, so that no steward that lies or lags decides alone. Otherwise it tries again after
// a pause that doubles from 20 s to ten minutes (roundEvery, maxRetryAfter).
//
// For each shard, the tally has the CPU time by hour, a checksum of each author's reports, and the stewards that agreed. Those are its
// keepers, which readers ask for the reports. If none of them is always on, an always-on agent becomes a keeper too, so that the reports
// stay readable at night. The accounts and gridctl status use the tally, and any agent can give all tallies to a restored coordinator.
//
// A steward that gets late reports asks for a recount, which replaces a shard's count only if it has more reports. A revocation causes no
// recount. Packages records and node describe how peers store and sync archived jobs.
package archiver

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/backoff"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// archiveAfter lets the last reports of an ended job reach its stewards.
	archiveAfter = time.Minute
	// roundEvery is how often due jobs are counted. The tallies of a round share their commits.
	roundEvery = 20 * time.Second
	// maxRetryAfter bounds the pause after the stewards of a job did not agree. The pause doubles from roundEvery.
	maxRetryAfter = 10 * time.Minute
	askTimeout    = 5 * time.Second
	// maxRecounts bounds the requests of one agent that wait. The agent repeats the others.
	maxRecounts = 100
)

// Options say what an Archiver needs.
type Options struct {
	Store    *records.Store
	Identity func() *identity.Identity
	Members  func() []peer.Member
	Dial     func(address string, id jobs.AgentID) (grpc.ClientConnInterface, error)
	Log      *slog.Logger
}

// Archiver counts ended jobs, and serves requests for recounts.
type Archiver struct {
	gridv1.UnimplementedArchiverServer
	o     Options
	ended map[jobs.JobID]attempt // that are not archived yet; only Run uses it

	mu       sync.Mutex
	recounts map[jobs.AgentID]map[jobs.JobID]bool // by the agent that has asked
}

type attempt struct {
	due   time.Time
	pause time.Duration // after this attempt
}

// New returns an archiver.
func New(o Options) *Archiver {
	return &Archiver{o: o, recounts: map[jobs.AgentID]map[jobs.JobID]bool{}}
}

// Run archives jobs until ctx ends.
func (a *Archiver) Run(ctx context.Context) {
	for tick := time.Tick(roundEvery); await.Next(ctx, tick); {
		r := round{Options: a.o, members: a.o.Members(), hung: map[jobs.AgentID]bool{}}
		for part := range slices.Chunk(append(a.dueJobs(), a.takeRecounts()...), records.MaxJobIDs) {
			if err := r.archive(ctx, part); err != nil && ctx.Err() == nil {
				a.o.Log.Warn("cannot archive ended jobs", "err", err)
			}
		}
	}
}

// dueJobs returns the ended jobs to count now, and plans their next attempts.
func (a *Archiver) dueJobs() (due []records.Job) {
	retry := backoff.Doubling{First: roundEvery, Max: maxRetryAfter}
	now, ended := time.Now(), map[jobs.JobID]attempt{}
	for _, job := range a.o.Store.UnarchivedJobs() {
		if cancelled, sealed := a.o.Store.UnarchivedOver(job.ID); !cancelled && !sealed {
			continue
		}
		next, known := a.ended[job.ID]
		switch {
		case !known:
			next = attempt{now.Add(archiveAfter - roundEvery/2), retry.First}
		case !now.Before(next.due):
			due, next = append(due, job), attempt{now.Add(next.pause), retry.Next(next.pause)}
		}
		ended[job.ID] = next
	}
	a.ended = ended
	return due
}

// Recount has an archived job counted once more in the next round.
func (a *Archiver) Recount(ctx context.Context, req *gridv1.RecountRequest) (*gridv1.RecountReply, error) {
	who, err := rpc.Allow(ctx, gridv1.Archiver_Recount_FullMethodName)
	if err != nil {
		return nil, err
	}
	job, err := jobs.JobIDFromBytes(req.GetJob())
	if err != nil {
		return nil, err
	}
	return &gridv1.RecountReply{}, a.queueRecount(who.ID, job)
}

func (a *Archiver) queueRecount(by jobs.AgentID, job jobs.JobID) error {
	tally, err := a.o.Store.Query().Tally(job)
	if err != nil {
		return err
	}
	if tally == nil {
		return jobs.Errorf(jobs.NotFound, "job %s is not archived here", job.Short())
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	switch len(a.recounts[by]) {
	case 0:
		a.recounts[by] = map[jobs.JobID]bool{}
	case maxRecounts:
		return jobs.Errorf(jobs.Exhausted, "%d recounts for this agent are waiting", maxRecounts)
	}
	a.recounts[by][job] = true
	return nil
}

func (a *Archiver) takeRecounts() (list []records.Job) {
	ids := map[jobs.JobID]bool{}
	a.mu.Lock()
	for _, asked := range a.recounts {
		maps.Copy(ids, asked)
	}
	clear(a.recounts)
	a.mu.Unlock()
	for id := range ids {
		if job, err := a.o.Store.Job(id); err == nil {
			list = append(list, job)
		} else if jobs.KindOf(err) != jobs.NotFound { // It may have expired.
			a.o.Log.Warn("cannot read a job for a recount; its steward will ask again", "job", id, "err", err)
		}
	}
	return list
}
