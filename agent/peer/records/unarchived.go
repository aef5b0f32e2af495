package records

import (
	"math/rand/v2"
	"time"

	"idlegrid/agent/peer/records/internal/archive"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// unarchivedJobs is the jobs without a tally. All live ones are always in memory, so a job that is not in this set cannot run.
//
// Records enter it, and archived jobs leave it, in dbfile.DB.AfterCommit. So a manifest that races with its tally cannot bring the job
// back, and a lookup that asks this set first and the archive second misses no job.
type unarchivedJobs struct {
	*jobSet
	epoch uint64 // see Cursor

	// The set's lock guards these.
	expired          map[jobs.JobID]time.Time // the expiries of jobs whose records are out of memory, but still on disk
	archiveSequences archiveSequences
}

func newUnarchivedJobs(set *jobSet) *unarchivedJobs {
	return &unarchivedJobs{jobSet: set, epoch: rand.Uint64(), expired: map[jobs.JobID]time.Time{}, archiveSequences: archiveSequences{}}
}

// count returns the number of live jobs, and of those past their time.
func (u *unarchivedJobs) count() (live, expired int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return len(u.jobs), len(u.expired)
}

// state reports whether a job is live, or past its time.
func (u *unarchivedJobs) state(id jobs.JobID) (live, expired bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	_, expired = u.expired[id]
	return u.jobs[id] != nil, expired
}

// snapshot returns a new list of some submitters' jobs, oldest first, and the sequences of the archived jobs at the same moment.
func (u *unarchivedJobs) snapshot(of archive.Submitters) ([]*summary, archiveSequences) {
	u.mu.Lock()
	defer u.mu.Unlock()
	list := make([]*summary, 0, len(u.byAge))
	for _, job := range u.byAge {
		if of.Includes(job.Manifest.Submitter) {
			list = append(list, job.summary)
		}
	}
	return list, u.archiveSequences
}

// summaries returns a new list of all jobs, oldest first.
func (u *unarchivedJobs) summaries() []*summary {
	list, _ := u.snapshot(archive.Submitters{})
	return list
}

func (u *unarchivedJobs) shardsWithReports() (shards []jobs.ShardID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for id, job := range u.jobs {
		for n := range job.shards {
			shards = append(shards, jobs.ShardID{Job: id, Shard: n})
		}
	}
	return shards
}

// withScope calls use under the lock, with this set's part of a scope, which may be nil. It reports whether that is the whole scope.
func (u *unarchivedJobs) withScope(scope Scope, use func(*scopeIDs)) (isWhole bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	switch job := u.jobs[scope.Shard.Job]; {
	case !scope.Reports:
		use(u.common)
		return true
	case job == nil:
		use(nil)
		return false
	default:
		use(job.reports(scope.Shard.Shard))
		return true
	}
}

// route takes records that were just written, with those of their jobs that the transaction found archived. It adds the new jobs, and
// returns the reports and statements for this set and the late ones, whose jobs are archived.
func (u *unarchivedJobs) route(written []accepted, archived map[jobs.JobID]bool) (current, late []accepted) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, a := range written {
		switch m, isManifest := a.payload.(*manifest.Manifest); {
		case isManifest && archived[a.job]:
		case isManifest:
			u.addJobLocked(a.job, m, a.fresh)
		case archived[a.job]:
			if late = append(late, a); a.isStatement() {
				u.relistArchiveLocked(a.submitter)
			}
		default:
			current = append(current, a)
		}
	}
	return current, late
}

// addJobLocked adds a job whose manifest was just written, unless another caller has done so meanwhile.
func (u *unarchivedJobs) addJobLocked(id jobs.JobID, m *manifest.Manifest, fresh bool) {
	if u.jobs[id] == nil {
		u.createLocked(id, m)
	}
	if fresh {
		u.jobs[id].markFresh()
	}
}

func (j *wholeJob) markFresh() { j.update(func(s *summary) { s.Fresh = time.Now() }) }

// removeArchived removes a job whose tally was just written, and reports whether it was live here.
func (u *unarchivedJobs) removeArchived(a archival) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(a.missing) > 0 {
		u.relistArchiveLocked(a.submitter)
	}
	delete(u.expired, a.job)
	job := u.jobs[a.job]
	if job == nil {
		return false
	}
	u.archiveSequences = u.archiveSequences.raised(job.Manifest.Submitter, job.records[len(job.records)-1].sequence)
	u.removeLocked(job)
	return true
}

// relistArchiveLocked makes the next listings include a submitter's archived jobs.
func (u *unarchivedJobs) relistArchiveLocked(submitter jobs.KeyID) {
	u.sequence++
	u.archiveSequences = u.archiveSequences.raised(submitter, u.sequence)
}
