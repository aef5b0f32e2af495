package records

import (
	"errors"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer/records/internal/archive"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// keepEnded and keepRunning are when a job that is past its time may be deleted: so long after its expiry, and
// after it was past its time in this process for so long.
const (
	keepEnded   = 72 * time.Hour
	keepRunning = time.Hour
	// keepOver is how long the blobs of a job outlive its cancel or seal here, where their room is not needed. The time
	// starts anew with the process: that needs nothing on disk and errs on the side of keeping.
	keepOver = time.Hour
)

// Sweep takes jobs out of memory that are past their time by more than ledger.Skew: they are shown, served and
// taken no more. Much later it deletes them. The clock may be wrong, and a journal is the only copy of what it
// says: nothing is deleted before keepEnded and keepRunning are over, and a job whose time comes back with the
// right clock is live again with all that was said of it. The records of jobs that were cancelled or sealed stay as
// those of any other.
//
// It returns the jobs that ended since the last call, in whichever way, and those whose blobs can go: the deleted
// ones and, once each, those that have been cancelled or sealed for keepOver. Of archived jobs it returns only the deleted ones.
func (s *Store) Sweep(now time.Time) (ended, free []jobs.JobID, err error) {
	found := s.unarchived.sweep(now)
	s.loaded.unload(func(job *wholeJob) bool { return pastTime(job.Manifest, now) })
	archived, err := s.archive.ExpiringBetween(time.Time{}, s.expiry.advance(now))
	deleted := slices.Concat(found.deletable, archived)
	return slices.Concat(found.expired, found.freed), slices.Concat(found.freed, deleted), errors.Join(err, s.load(found.liveAgain, now), s.deleteJobs(deleted))
}

// swept is the unarchived jobs whose state a sweep has changed.
type swept struct {
	freed     []jobs.JobID // over for keepOver
	expired   []jobs.JobID
	liveAgain []jobs.JobID // after the clock went back; they count as expired until they are loaded
	deletable []jobs.JobID
}

func (u *unarchivedJobs) sweep(now time.Time) (found swept) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, job := range slices.Clone(u.byAge) {
		switch {
		case pastTime(job.Manifest, now):
			found.expired = append(found.expired, job.ID)
			u.expireLocked(job.ID, job.Manifest, now)
			u.removeLocked(job)
		case job.over() && !job.freed && now.Sub(job.endedAt) >= keepOver:
			job.freed, found.freed = true, append(found.freed, job.ID)
		}
	}
	for id, e := range u.expired {
		switch {
		case !e.expires.Before(archive.EarliestLiveExpiry(now)):
			found.liveAgain = append(found.liveAgain, id)
		case now.After(e.expires.Add(keepEnded)) && now.Sub(e.since) >= keepRunning:
			delete(u.expired, id)
			found.deletable = append(found.deletable, id)
		}
	}
	return found
}

func (u *unarchivedJobs) expireLocked(id jobs.JobID, m *manifest.Manifest, now time.Time) {
	if _, known := u.expired[id]; !known {
		u.expired[id] = expiredJob{m.Expires, now}
	}
}

// archiveExpiry applies keepEnded and keepRunning to the archived jobs, without any state for each of them.
type archiveExpiry struct {
	mu        sync.Mutex
	confirmed time.Time // the clock showed this at least keepRunning ago, and never less since
	pending   time.Time // the next value of confirmed
}

// advance returns the expiry before which archived jobs may be deleted.
func (e *archiveExpiry) advance(now time.Time) time.Time {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.pending.IsZero() || now.Before(e.pending):
		e.confirmed, e.pending = time.Time{}, now
	case now.Sub(e.pending) >= keepRunning:
		e.confirmed, e.pending = e.pending, now
	}
	return slices.MinFunc([]time.Time{archive.EarliestLiveExpiry(e.confirmed), now.Add(-keepEnded)}, time.Time.Compare)
}

// WithDeletableBlobs returns those of some jobs that have been archived for so long that their blobs can go. Sweep does not name them.
func (q Query) WithDeletableBlobs(list []jobs.JobID, now time.Time) ([]jobs.JobID, error) {
	return q.s.archive.ArchivedBy(list, now.Add(-keepOver))
}
