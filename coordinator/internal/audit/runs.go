package audit

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

const (
	// settleTime lets the last reports of a job reach its stewards.
	settleTime = 15 * time.Second
	// retryInterval is the pause after a shard's stewards did not answer.
	retryInterval = time.Minute
	// archivedRetryInterval replaces it for an archived job, whose keepers may be off for days.
	archivedRetryInterval = time.Hour
	// lastAttempt is how long after a job's expiry its reports are asked for. Stewards serve them until ledger.Skew.
	lastAttempt = ledger.Skew / 2
)

// followedJob is a job whose machines are yet to be logged, or may be logged again. They are collected when the job ends and once
// more when it expires. Doing so more often would show when each PC worked, or came back with its last reports.
type followedJob struct {
	records.Job
	description Job
	// Only Follower.Run uses these.
	collected bool      // since it last had open units
	due       time.Time // when to collect; zero: not planned
	archived  bool
	expired   bool // it was collected after its expiry, and is followed only in case the clock was wrong
}

func (j *followedJob) retryPause() time.Duration {
	if j.archived {
		return max(retryInterval, min(archivedRetryInterval, time.Until(j.Manifest.Expires)))
	}
	return retryInterval
}

// DescribeJob returns a job as events name it. After an error, only RerunOf may be wrong.
func (f *Follower) DescribeJob(j records.Job) (Job, error) {
	m := j.Manifest
	described := Job{ID: j.ID.String(), Name: m.Name, Units: m.Units, Created: m.Created.UTC(), Expires: m.Expires.UTC()}
	if m.Group != nil {
		described.Group = m.Group.Name
	}
	if m.Rerun == nil {
		return described, nil
	}
	described.RerunOf = m.Rerun.Of.String()
	original, ok, err := f.grid.Store.Query().Original(m)
	if ok {
		described.RerunOf = original.ID.String()
	}
	return described, err
}

// isDue reports whether to collect a job's machines now.
func (f *Follower) isDue(j *followedJob, now time.Time) bool {
	ended := now.After(j.Manifest.Expires)
	if j.expired {
		if ended {
			return false
		}
		j.expired, j.collected = false, false
	}
	if !j.archived {
		tally, err := f.grid.Store.Query().ShardTally(jobs.ShardID{Job: j.ID})
		if err != nil {
			f.log.Warn("cannot read an archived job for the audit log; will retry", "job", j.ID, "err", err)
			return false
		}
		j.archived = tally != nil
	}
	if j.archived {
		ended = ended || !j.collected
	} else if !ended {
		open, known := f.grid.Progress(j.Job)
		over := !f.grid.Store.IsRunnable(j.ID)
		j.collected = j.collected && (over || !open) // Units reopen if results are lost or their author is revoked.
		ended = !j.collected && (over || known && !open)
	}
	if !ended {
		j.due = time.Time{}
	} else if j.due.IsZero() {
		j.due = now.Add(settleTime)
	}
	return ended && !now.Before(j.due)
}

// followExpiredArchive follows the archived jobs again that have expired since its last successful call.
func (f *Follower) followExpiredArchive() {
	now := time.Now()
	ids, err := f.grid.Store.ArchivedBetween(f.archiveSearched, now)
	for _, id := range ids {
		if _, followErr := f.follow(id); jobs.KindOf(followErr) != jobs.NotFound {
			err = cmp.Or(err, followErr)
		}
	}
	if err != nil {
		f.log.Warn("cannot read expired jobs for the audit log; will retry", "err", err)
		return
	}
	f.archiveSearched = now
}

// logRuns logs the machines of the jobs that are due, starting with those that expire first.
func (f *Follower) logRuns(ctx context.Context) {
	f.followExpiredArchive()
	f.mu.Lock()
	maps.DeleteFunc(f.jobs, func(_ jobs.JobID, j *followedJob) bool {
		if j.expired {
			return time.Now().After(j.Manifest.Expires) && !f.grid.Store.MayReturn(j.ID)
		}
		return j.archived && j.collected && j.Manifest.Expires.After(f.archiveSearched)
	})
	list := slices.Collect(maps.Values(f.jobs))
	f.mu.Unlock()
	list = slices.DeleteFunc(list, func(j *followedJob) bool { return !f.isDue(j, time.Now()) })
	slices.SortFunc(list, func(a, b *followedJob) int { return a.Manifest.Expires.Compare(b.Manifest.Expires) })
	silent := map[jobs.AgentID]bool{}
	for _, j := range list {
		expiredFor := time.Since(j.Manifest.Expires)
		machines, complete := f.collect(ctx, j.Job, silent)
		if ctx.Err() != nil {
			return
		}
		if !complete && expiredFor < lastAttempt {
			j.due = time.Now().Add(j.retryPause())
			continue
		}
		f.audit.Record(Event{
			Kind: Ran, Job: j.description, Target: f.grid.Describe(j.Manifest.Submitter), Machines: machines,
			Incomplete: !complete || expiredFor >= ledger.Skew,
		})
		j.collected, j.due, j.expired = true, time.Time{}, expiredFor > 0
	}
}
