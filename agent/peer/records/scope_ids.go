package records

import (
	"crypto/sha256"
	"maps"
	"math"
	"slices"

	"idlegrid/jobs"
)

// allJobsCache serves the scope with the manifests and statements of all jobs, which only older peers compare.
type allJobsCache struct {
	archivedIDs []jobs.Digest // sorted
	archive     uint64        // the checksum of the archive that has archivedIDs
	unarchived  jobs.Digest   // the digest of the other records that digest covers
	digest      jobs.Digest
}

// archivedRecordIDs brings allJobsCache.archivedIDs up to date, and returns it. The caller holds the lock.
func (s *Store) archivedRecordIDs() []jobs.Digest {
	if checksum := s.archivedSince(s.earliestLiveExpiry()).checksum; checksum != s.allJobs.archive {
		var ids []jobs.Digest
		s.lookUp(func(a *archiveTx) {
			var list []jobs.JobID
			for e := range a.newest(submitters{}, math.MaxInt) {
				list, ids = append(list, e.job), append(ids, jobs.Digest(e.job))
			}
			live := setOf(list)
			for k, place := range withPrefix(a.index, []byte{byStatement}) {
				if live[jobs.JobID(place[:32])] {
					ids = append(ids, jobs.Digest(k[1:]))
				}
			}
		})
		slices.SortFunc(ids, jobs.Digest.Compare)
		s.allJobs = allJobsCache{archivedIDs: ids, archive: checksum}
	}
	return s.allJobs.archivedIDs
}

// Digest returns the SHA-256 over the sorted IDs of a scope: equal digests mean equal records.
func (s *Store) Digest(scope Scope) jobs.Digest {
	s.mu.Lock()
	defer s.mu.Unlock()
	if stored := s.scopes[scope]; stored != nil {
		return stored.currentDigest()
	}
	if scope.Reports {
		return digestOf(s.sortedIDs(scope))
	}
	s.archivedRecordIDs()
	if inMemory := s.scopes[unarchived].currentDigest(); s.allJobs.unarchived != inMemory {
		s.allJobs.unarchived, s.allJobs.digest = inMemory, digestOf(s.sortedIDs(scope))
	}
	return s.allJobs.digest
}

func (s *scopeIDs) currentDigest() jobs.Digest {
	if s.digest == nil {
		s.digest = new(digestOf(slices.SortedFunc(maps.Keys(s.ids), jobs.Digest.Compare)))
	}
	return *s.digest
}

func digestOf(ids []jobs.Digest) jobs.Digest {
	h := sha256.New()
	for _, id := range ids {
		h.Write(id[:])
	}
	return jobs.Digest(h.Sum(nil))
}

// IDs returns the IDs of a scope, sorted.
func (s *Store) IDs(scope Scope) []jobs.Digest {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sortedIDs(scope)
}

// sortedIDs does not load an archived job, because an older steward compares its reports every minute. The caller holds the lock.
func (s *Store) sortedIDs(scope Scope) (ids []jobs.Digest) {
	switch stored := s.scopes[scope]; {
	case stored != nil:
		ids = slices.Collect(maps.Keys(stored.ids))
	case !scope.Reports:
		ids = slices.AppendSeq(slices.Clone(s.archivedRecordIDs()), maps.Keys(s.scopes[unarchived].ids))
	case s.jobs[scope.Shard.Job] == nil:
		s.lookUp(func(a *archiveTx) {
			if a.liveManifest(scope.Shard.Job) == nil {
				return
			}
			for k := range withPrefix(a.records, reportPrefix(scope.Shard)) {
				ids = append(ids, key(k).id())
			}
		})
	}
	slices.SortFunc(ids, jobs.Digest.Compare)
	return slices.Compact(ids)
}

// StatementIDs returns the IDs of a live job's records other than its manifest, reports and tally.
func (s *Store) StatementIDs(id jobs.JobID) []jobs.Digest {
	s.mu.Lock()
	defer s.mu.Unlock()
	if job := s.findJob(id); job != nil {
		return slices.Clone(job.statements)
	}
	return nil
}

// overfillsOlderPeers reports whether a scope has more jobs than a peer without an archive can store. Such a peer would
// fill up with ended jobs, and might get a manifest without its end.
func (s *Store) overfillsOlderPeers(scope Scope) bool {
	return scope == Scope{} && s.Totals().OverfillsOlderPeers()
}
