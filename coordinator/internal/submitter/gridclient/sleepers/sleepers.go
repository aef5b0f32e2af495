// Package sleepers has the coordinator wake the PCs that keep a job's data, and waits for them.
package sleepers

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// wakeTimeout bounds one wait for sleeping PCs. It allows for a second choice of PCs if the first ones do not answer.
	wakeTimeout = 3 * time.Minute
	// PollEvery is the time between two requests for the same PCs.
	PollEvery = 2 * time.Second

	// OfflineRemedy explains what happens to results that are on absent PCs.
	OfflineRemedy = "gridctl results wakes those PCs if it can, and otherwise needs them to be switched on; " +
		"with a store-only agent (gridagent join --store-only), results are always available"
)

// Waker is a client's state concerning sleeping PCs.
type Waker struct {
	conn            *connection.Conn
	notify          func(text string) // optional
	waking, offline sync.Once         // each message is shown once
	backoff         wakeBackoff
	missingBlobs    atomic.Int32 // fetches that are waiting for PCs
}

// New returns a waker that sends its messages for the user to notify, which may be nil.
func New(conn *connection.Conn, notify func(text string)) *Waker {
	return &Waker{conn: conn, notify: notify}
}

// NoteOffline notifies the user, only the first time, that data is on PCs which cannot be woken.
func (w *Waker) NoteOffline(text string) { w.note(&w.offline, text) }

// Reached records that the data of a goal has arrived.
func (w *Waker) Reached(goal Goal) { w.backoff.reached(goal) }

func (w *Waker) note(once *sync.Once, text string) {
	if w.notify != nil {
		once.Do(func() { w.notify(text) })
	}
}

type withoutWakingKey struct{}

// WithoutWaking returns a context in which reads use only the agents that are awake. It is for views of a job's state, whose
// details are not worth waking a PC.
func WithoutWaking(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutWakingKey{}, true)
}

// MayWake is false for a context of WithoutWaking.
func MayWake(ctx context.Context) bool { return ctx.Value(withoutWakingKey{}) == nil }

// Request asks the coordinator to wake the PCs that keep a job's data, and reports whether any is on its way. A coordinator
// that is off wakes none. If holders are given, they are preferred to all other PCs with files of the job.
func (w *Waker) Request(ctx context.Context, goal Goal, holders []jobs.AgentID) bool {
	if !MayWake(ctx) || w.backoff.paused(goal, time.Now()) {
		return false
	}
	req := &gridv1.WakeForJobRequest{Job: goal.Shard.Job[:], Files: goal.Kind == Files}
	for _, id := range holders {
		req.Holders = append(req.Holders, id[:])
	}
	reply, err := w.conn.AskCoordinator(ctx, "waking PCs", gridv1.NewNightClient, gridv1.NightClient.WakeForJob, req)
	if err != nil || reply.GetWaking() == 0 {
		return false
	}
	w.backoff.woke(goal, time.Now())
	w.note(&w.waking, "waking the PCs that keep the results; that usually takes less than a minute")
	return true
}

// WakeUntil wakes the PCs that keep a job's data, and waits until arrived reports success or no more PCs are on their way.
func (w *Waker) WakeUntil(ctx context.Context, goal Goal, holders []jobs.AgentID, arrived func() bool) {
	for deadline := time.Now().Add(wakeTimeout); w.conn.DataOffline() && time.Now().Before(deadline); {
		if w.missingBlobs.Load() > 1 {
			holders = nil // A download needs most PCs, and would be slow if it woke them three at a time.
		}
		if !w.Request(ctx, goal, holders) {
			return
		}
		if !await.Sleep(ctx, PollEvery) {
			return
		}
		if w.conn.RefreshPoolAfter(ctx, PollEvery/2) == nil && arrived() { // If no peer answers, the next request ends the wait.
			w.backoff.reached(goal)
			return
		}
	}
}

// Fetch calls fetch, which reads a blob of a job from the current members. If that fails, it wakes the PCs that keep the
// job's files, and tries again whenever more of them have joined. holders are preferred, as in Request.
func (w *Waker) Fetch(ctx context.Context, job jobs.JobID, holders func() []jobs.AgentID, fetch func() error) error {
	members := w.conn.Members()
	err := fetch()
	if err == nil || ctx.Err() != nil || connection.IsLocalError(err) {
		return err
	}
	retry := func() bool {
		if !anyNew(w.conn.Members(), members) {
			return false
		}
		members = w.conn.Members()
		err = fetch()
		return err == nil
	}
	if w.conn.RefreshPoolAfter(ctx, connection.RefreshEvery) == nil && !retry() { // Otherwise the first error explains enough.
		w.missingBlobs.Add(1)
		defer w.missingBlobs.Add(-1)
		w.WakeUntil(ctx, Goal{jobs.ShardID{Job: job}, Files}, holders(), retry)
	}
	return err
}

// anyNew reports whether an agent can supply data now that could not before.
func anyNew(now, before []peer.Member) bool {
	return slices.ContainsFunc(now, func(m peer.Member) bool {
		return !slices.ContainsFunc(before, func(old peer.Member) bool { return old.ID == m.ID && old.Reachable == m.Reachable })
	})
}
