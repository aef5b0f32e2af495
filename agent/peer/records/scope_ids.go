package records

import (
	"crypto/sha256"
	"maps"
	"math"
	"slices"

	"idlegrid/jobs"
)

// allDigest caches the digest of the manifests and statements of all jobs, which only older peers compare.
type allDigest struct {
	unarchived jobs.Digest
	archived   uint64 // the checksum of the archive
	digest     jobs.Digest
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
	inMemory, onDisk := s.scopes[unarchived].currentDigest(), s.archivedSince(s.earliestLiveExpiry()).checksum
	if s.allDigest.unarchived != inMemory || s.allDigest.archived != onDisk {
		s.allDigest = allDigest{inMemory, onDisk, digestOf(s.sortedIDs(scope))}
	}
	return s.allDigest.digest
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
		ids = slices.Collect(maps.Keys(s.scopes[unarchived].ids))
		s.lookUp(func(a *archiveTx) {
			for e := range a.newest(submitters{}, math.MaxInt) {
				for _, k := range a.commonKeys(e.job) {
					ids = append(ids, k.id())
				}
			}
		})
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
