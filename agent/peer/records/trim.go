package records

import (
	"maps"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

// The number of calls of Trim for which a ledger must be unused before it is unloaded. One with open units may get more
// reports, and each would load it again.
const (
	unloadFinishedAfter = 1
	unloadOpenAfter     = 20
)

// maxLoadedEntries is how many ledger entries, about 5 MB, may be added or loaded before those of finished bundles are freed.
const maxLoadedEntries = 1 << 16

// useLedger calls use, and keeps the memory of all ledgers' finished bundles bounded. The caller holds the lock or is alone.
func (s *Store) useLedger(l *ledger.Ledger, use func(*ledger.Ledger)) {
	before := l.Loaded()
	use(l)
	if s.loadedEntries += max(0, l.Loaded()-before); s.loadedEntries < maxLoadedEntries {
		return
	}
	s.loadedEntries = 0
	for _, job := range s.jobs {
		for _, l := range job.ledgers {
			if l.Loaded() > 0 {
				l.UnloadFinished(s.reloadReport)
			}
		}
	}
}

// TrimEvery is how often Trim is meant to be called.
const TrimEvery = 30 * time.Second

// Trim frees the memory of archived jobs and of ledgers that are not in use, and returns the number of entries freed. They are
// read from the file again when they are needed. Trim also notices a file that was truncated or overwritten while the store was idle.
func (s *Store) Trim() (entries int, err error) {
	now := s.o.Wall()
	s.mu.Lock()
	s.dropJobs(func(j *liveJob) bool { return j.unused })
	s.shrinkMaps()
	for _, job := range s.jobs {
		job.unused = job.archived
		for shard, l := range job.ledgers {
			switch idle := l.Tick(); {
			case idle >= unloadFinishedAfter && job.over() && s.isCheapToRebuild(job, shard):
				entries += l.Loaded()
				delete(job.ledgers, shard)
			case idle >= unloadOpenAfter || idle >= unloadFinishedAfter && l.Counts(now).Open == 0:
				entries += l.Unload(s.reloadReport)
			}
		}
	}
	s.mu.Unlock()
	return entries, s.db.View(releasePages)
}

// shrinkMaps copies the maps after most of their jobs were archived, because a map never returns its memory. The caller holds the lock.
func (s *Store) shrinkMaps() {
	if s.peakRecords = max(s.peakRecords, len(s.index)); len(s.index) >= s.peakRecords/4 {
		return
	}
	s.jobs, s.index, s.scopes = shrunk(s.jobs), shrunk(s.index), shrunk(s.scopes)
	s.used, s.usedOfJob, s.scopes[unarchived].ids = shrunk(s.used), shrunk(s.usedOfJob), shrunk(s.scopes[unarchived].ids)
	s.peakRecords = len(s.index)
}

func shrunk[K comparable, V any](m map[K]V) map[K]V { return maps.Collect(maps.All(m)) }

// isCheapToRebuild reports whether a ledger may be dropped altogether. Even without its entries it takes over a kilobyte, which
// matters for thousands of small jobs. A large one stays, because a listing of all jobs would otherwise read all their reports.
func (s *Store) isCheapToRebuild(job *liveJob, shard uint32) bool {
	const maxReports, maxUnits = 16, 1024
	return job.Manifest.Units <= maxUnits && len(s.reportsOf(job, shard)) <= maxReports
}

// reloadReport reads a report for an unloaded ledger. The caller holds the lock.
func (s *Store) reloadReport(id jobs.Digest) *record.Report {
	stored, err := s.read(s.index[id])
	var report *record.Report
	if err == nil {
		report, err = record.DecodeReport(stored.Envelope.Payload)
	}
	if err != nil && !s.closed {
		_ = s.db.markDamaged(err) // the store's owner learns of it through Damaged
	}
	return report
}
