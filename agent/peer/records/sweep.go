package records

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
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
	s.mu.Lock()
	for _, j := range s.byAge {
		switch id := j.ID; {
		case pastTime(j.Manifest, now):
			ended = append(ended, id)
			s.end(id, j.Manifest, now)
		case j.over() && !j.freed && now.Sub(j.ended) >= keepOver:
			j.freed = true
			ended, free = append(ended, id), append(free, id)
		}
	}
	s.dropJobs(func(j *liveJob) bool { return pastTime(j.Manifest, now) })
	deletableBefore := s.archiveExpiry.advance(now)
	var deleted []jobs.JobID
	back := false
	for id, e := range s.ended {
		switch {
		case !now.After(e.expires.Add(ledger.Skew)):
			delete(s.ended, id)
			back = true
		case now.After(e.expires.Add(keepEnded)) && now.Sub(e.since) >= keepRunning:
			delete(s.ended, id)
			deleted = append(deleted, id)
		}
	}
	var known []Record
	if back {
		known, err = s.load(now)
	}
	s.mu.Unlock()
	err = errors.Join(err, s.learn(known))
	expiredArchive, listErr := s.ArchivedBetween(time.Time{}, deletableBefore)
	deleted = append(deleted, expiredArchive...)
	return ended, append(free, deleted...), errors.Join(err, listErr, s.forget(deleted...))
}

// archiveExpiry applies keepEnded and keepRunning to the archived jobs, without any state for each of them.
type archiveExpiry struct {
	confirmed time.Time // the clock showed this at least keepRunning ago, and never less since
	pending   time.Time // the next value of confirmed
}

// advance returns the expiry before which archived jobs may be deleted.
func (e *archiveExpiry) advance(now time.Time) time.Time {
	switch {
	case e.pending.IsZero() || now.Before(e.pending):
		*e = archiveExpiry{pending: now}
	case now.Sub(e.pending) >= keepRunning:
		*e = archiveExpiry{confirmed: e.pending, pending: now}
	}
	return slices.MinFunc([]time.Time{e.confirmed.Add(-ledger.Skew), now.Add(-keepEnded)}, time.Time.Compare)
}

// WithDeletableBlobs returns those of some jobs that have been archived for so long that their blobs can go. Sweep does not name them.
func (s *Store) WithDeletableBlobs(list []jobs.JobID, now time.Time) (found []jobs.JobID) {
	s.lookUp(func(a *archiveTx) {
		inKeyOrder := slices.SortedFunc(slices.Values(list), func(x, y jobs.JobID) int { return bytes.Compare(x[:], y[:]) })
		for _, job := range inKeyOrder {
			if tally, _ := a.tally(job); tally != nil && now.Sub(time.Unix(tally.GetArchived(), 0)) >= keepOver {
				found = append(found, job)
			}
		}
	})
	return found
}

// end notes that a job is past its time; the caller holds the lock or is alone.
func (s *Store) end(id jobs.JobID, m *manifest.Manifest, now time.Time) {
	if _, known := s.ended[id]; !known {
		s.ended[id] = ended{m.Expires, now}
	}
}
