package records

import (
	"errors"
	"slices"
	"time"

	"idlegrid/agent/peer/records/internal/archive"
	"idlegrid/jobs"
)

const (
	// keepEnded is how long after its expiry a job is deleted, if ConfirmedTime is past the expiry too.
	keepEnded = 72 * time.Hour
	// keepOver is how long the blobs of a job outlive its cancel or seal here, where their room is not needed. The time
	// starts anew with the process: that needs nothing on disk and errs on the side of keeping.
	keepOver = time.Hour
)

// Sweep takes jobs out of memory that are past their time by more than ledger.Skew: they are shown, served and
// taken no more. Much later it deletes them. The clock may be wrong, and a journal is the only copy of what it
// says: nothing is deleted before keepEnded is over and ConfirmedTime agrees, and a job whose time comes back with the
// right clock is live again with all that was said of it. The records of jobs that were cancelled or sealed stay as
// those of any other.
//
// It returns the jobs that ended since the last call, in whichever way, and those whose blobs can go: the deleted
// ones and, once each, those that have been cancelled or sealed for keepOver. Of archived jobs it returns only the deleted ones.
func (s *Store) Sweep(now time.Time) (ended, free []jobs.JobID, err error) {
	clockErr := s.readClock(now)
	deleteBefore := slices.MinFunc([]time.Time{archive.EarliestLiveExpiry(s.ConfirmedTime(now)), now.Add(-keepEnded)}, time.Time.Compare)
	found := s.unarchived.sweep(now, deleteBefore)
	s.loaded.unload(func(job *wholeJob) bool { return pastTime(job.Manifest, now) })
	archived, err := s.archive.ExpiringBetween(time.Time{}, deleteBefore)
	deleted := slices.Concat(found.deletable, archived)
	err = errors.Join(clockErr, err, s.load(found.liveAgain, now), s.deleteJobs(deleted))
	return slices.Concat(found.expired, found.freed), slices.Concat(found.freed, deleted), err
}

// swept is the unarchived jobs whose state a sweep has changed.
type swept struct {
	freed     []jobs.JobID // over for keepOver
	expired   []jobs.JobID
	liveAgain []jobs.JobID // after the clock went back; they count as expired until they are loaded
	deletable []jobs.JobID
}

func (u *unarchivedJobs) sweep(now, deleteBefore time.Time) (found swept) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, job := range slices.Clone(u.byAge) {
		switch {
		case pastTime(job.Manifest, now):
			found.expired = append(found.expired, job.ID)
			u.expired[job.ID] = job.Manifest.Expires
			u.removeLocked(job)
		case job.over() && !job.freed && now.Sub(job.endedAt) >= keepOver:
			job.freed, found.freed = true, append(found.freed, job.ID)
		}
	}
	for id, expires := range u.expired {
		switch {
		case !expires.Before(archive.EarliestLiveExpiry(now)):
			found.liveAgain = append(found.liveAgain, id)
		case expires.Before(deleteBefore):
			delete(u.expired, id)
			found.deletable = append(found.deletable, id)
		}
	}
	return found
}

// MayReturn reports whether a job has expired by this peer's clock, but would be runnable again if that clock turned out to be
// wrong. Nothing that the job needs to finish may be deleted meanwhile.
func (s *Store) MayReturn(id jobs.JobID) bool {
	now := s.o.Wall()
	expires, isOpen := s.unarchived.expiryIfOpen(id)
	return isOpen && (now.After(expires) || s.Expired(id)) && !s.ConfirmedTime(now).After(expires)
}

// expiryIfOpen returns the expiry of a job that is not known to be cancelled or sealed, even if it is out of memory.
func (u *unarchivedJobs) expiryIfOpen(id jobs.JobID) (expires time.Time, isOpen bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if job := u.jobs[id]; job != nil {
		return job.Manifest.Expires, !job.over()
	}
	expires, isOpen = u.expired[id]
	return expires, isOpen
}

// WithDeletableBlobs returns those of some jobs that have been archived for so long that their blobs can go. Sweep does not name them.
func (q Query) WithDeletableBlobs(list []jobs.JobID, now time.Time) ([]jobs.JobID, error) {
	return q.s.archive.ArchivedBy(list, now.Add(-keepOver))
}
