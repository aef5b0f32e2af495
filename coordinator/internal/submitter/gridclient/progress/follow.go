package progress

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/gridclient/sleepers"
	"idlegrid/jobs"
)

// refusalTimeout is how long the grid must refuse a login before a wait ends. A peer that has just started may have the wrong date.
const refusalTimeout = 5 * time.Minute

// Follower polls manifests, and remembers between polls what saves work. The caller decides when to poll; see Watch for the
// loop that waits for jobs. It is not safe for concurrent use.
type Follower struct {
	tracker   *Tracker
	refreshed time.Time // the pool and the polled jobs
	settled   time.Time // when records were last read
	woken     time.Time // when PCs were last asked to wake
	over      map[jobs.JobID]Status

	outage       outage
	refusedSince time.Time // zero unless the last refresh was refused
	refusal      error     // set once that has lasted for refusalTimeout
}

// NewFollower returns a follower that has not polled yet.
func (t *Tracker) NewFollower() *Follower {
	return &Follower{tracker: t, refreshed: t.conn.PoolSeen(), over: map[jobs.JobID]Status{}}
}

// Poll returns the current status of the manifests that list returns. Those that were over at an earlier poll are not asked for
// again. With wake, it wakes the PCs whose reports would confirm that a job is over. Without, such a job counts as over.
func (f *Follower) Poll(ctx context.Context, list func() []records.Job, wake bool) map[jobs.JobID]Status {
	runs := list()
	due := time.Since(f.refreshed) > connection.RefreshEvery || slices.ContainsFunc(runs, f.tracker.jobs.IsStale)
	if due && f.refresh(ctx, runs) { // If no peer answers, the jobs keep running.
		f.refreshed, runs = time.Now(), list()
	}
	all := map[jobs.JobID]Status{}
	var ask []records.Job
	for _, job := range runs {
		if _, listed := all[job.ID]; listed {
			continue
		}
		s, over := f.over[job.ID]
		if over {
			s.State = cmp.Or(f.tracker.Ended(s.Job, s.Expires), s.State) // It may be sealed now.
		} else {
			ask = append(ask, job)
		}
		all[job.ID] = s
	}
	maps.DeleteFunc(f.over, func(id jobs.JobID, _ Status) bool { return all[id].Job != id })
	for _, s := range f.ask(ctx, ask, wake) {
		if all[s.Job] = s; s.Over() && s.State != StateHeld {
			f.over[s.Job] = s
		}
	}
	return all
}

type refusalError struct{ error }

func (e refusalError) Unwrap() error { return e.error }

// IsRefusal reports whether a wait has ended because the grid keeps refusing the login. The error has its own hint.
func IsRefusal(err error) bool { return errors.As(err, &refusalError{}) }

// Refusal returns Poll.Refusal as of the last poll.
func (f *Follower) Refusal() error { return f.refusal }

// refresh updates the pool and some jobs, and reports whether that succeeded.
func (f *Follower) refresh(ctx context.Context, runs []records.Job) bool {
	err := f.tracker.conn.RefreshPool(ctx)
	f.outage.recordAttempt(connection.IsAnswer(err), time.Now())
	if err == nil {
		err = f.tracker.jobs.RefreshJobs(ctx, runs...)
	}
	if jobs.KindOf(err) != jobs.Denied {
		f.refusedSince, f.refusal = time.Time{}, nil
	} else if f.refusedSince = cmp.Or(f.refusedSince, time.Now()); time.Since(f.refusedSince) >= refusalTimeout {
		f.refusal = refusalError{err}
	}
	return err == nil
}

func (f *Follower) ask(ctx context.Context, list []records.Job, wake bool) []Status {
	found := f.tracker.Statuses(ctx, list)
	if slices.ContainsFunc(found, func(s Status) bool { return s.State != StateUnknown && !s.Ended() }) {
		f.outage.recordAttempt(true, time.Now()) // The network may have returned since the refresh, and this may be the last poll.
	}
	settle := time.Since(f.settled) > connection.RefreshEvery
	for i := range found {
		s := &found[i]
		if settle && s.perhaps && !s.Confirmed {
			f.tracker.Settle(ctx, list[i], s)
			f.settled = time.Now()
		}
		s.Confirmed = s.Confirmed || !wake && s.FinishedOffline()
		if s.State == StateUnknown {
			f.refreshed = time.Time{}
		}
	}
	if wake && time.Since(f.woken) >= sleepers.PollEvery {
		f.wakeKeepers(ctx, found)
	}
	return found
}

// wakeKeepers has the PCs woken whose reports keep finished jobs from being over.
func (f *Follower) wakeKeepers(ctx context.Context, found []Status) {
	for _, s := range found {
		goal := sleepers.Goal{Shard: jobs.ShardID{Job: s.Job}, Kind: sleepers.Outcome}
		if s.Over() {
			f.tracker.waker.Reached(goal)
		}
		if !s.FinishedOffline() {
			continue
		}
		if f.woken = time.Now(); f.tracker.waker.Request(ctx, goal, nil) {
			f.refreshed = time.Time{}
		}
	}
}
