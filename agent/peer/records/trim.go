package records

import (
	"maps"
	"time"
)

// The number of calls of Trim for which a ledger must be unused before it is unloaded. One with open units may get more
// reports, and each would load it again.
const (
	unloadFinishedAfter = 1
	unloadOpenAfter     = 20
)

// maxLoadedEntries is how many ledger entries, about 5 MB, may be added or loaded before those of finished bundles are freed.
const maxLoadedEntries = 1 << 16

// countEntriesLocked takes the growth of a ledger, and keeps the memory of all ledgers' finished bundles bounded.
func (s *jobSet) countEntriesLocked(growth int) {
	if s.loadedEntries += max(0, growth); s.loadedEntries < maxLoadedEntries {
		return
	}
	s.loadedEntries = 0
	for _, job := range s.jobs {
		for _, shard := range job.shards {
			if l := shard.ledger; l != nil && l.Loaded() > 0 {
				l.UnloadFinished(shard.readReport)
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
	s.loaded.unloadUnused()
	return s.unarchived.trim(now) + s.loaded.trim(now), s.db.ReleasePages()
}

func (s *jobSet) trim(now time.Time) (entries int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shrinkMapsLocked()
	for _, job := range s.jobs {
		for _, shard := range job.shards {
			entries += shard.trim(now)
		}
	}
	return entries
}

func (s *shardReports) trim(now time.Time) (entries int) {
	l := s.ledger
	if l == nil {
		return 0
	}
	switch idle := l.Tick(); {
	case idle >= unloadFinishedAfter && s.job.over() && s.isCheapToRebuild():
		s.ledger = nil
		return l.Loaded()
	case idle >= unloadOpenAfter || idle >= unloadFinishedAfter && l.Counts(now).Open == 0:
		return l.Unload(s.readReport)
	}
	return 0
}

// shrinkMapsLocked copies the maps after most of their jobs have left, because a map never returns its memory.
func (s *jobSet) shrinkMapsLocked() {
	if s.peakRecords = max(s.peakRecords, len(s.index)); len(s.index) >= s.peakRecords/4 {
		return
	}
	s.jobs, s.index, s.common.ids = shrunk(s.jobs), shrunk(s.index), shrunk(s.common.ids)
	s.peakRecords = len(s.index)
}

func shrunk[K comparable, V any](m map[K]V) map[K]V { return maps.Collect(maps.All(m)) }

// isCheapToRebuild reports whether a ledger may be dropped altogether. Even without its entries it takes over a kilobyte, which
// matters for thousands of small jobs. A large one stays, because a listing of all jobs would otherwise read all their reports.
func (s *shardReports) isCheapToRebuild() bool {
	const maxReports, maxUnits = 16, 1024
	return s.job.Manifest.Units <= maxUnits && len(s.ids) <= maxReports
}
