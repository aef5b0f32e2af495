package records

import (
	"crypto/sha256"
	"maps"
	"slices"
	"sync"

	"idlegrid/agent/peer/records/internal/archive"
	"idlegrid/jobs"
)

// scopeIDs is the IDs of a scope in memory. The methods that only read accept nil as an empty scope.
type scopeIDs struct {
	ids    map[jobs.Digest]uint64 // with the sequence of each; see Cursor
	newest uint64                 // the highest sequence
	digest *jobs.Digest           // nil: must be computed again
}

func newScopeIDs() *scopeIDs { return &scopeIDs{ids: map[jobs.Digest]uint64{}} }

func (s *scopeIDs) add(id jobs.Digest, sequence uint64) {
	s.ids[id], s.newest, s.digest = sequence, sequence, nil
}

func (s *scopeIDs) remove(id jobs.Digest) {
	delete(s.ids, id)
	s.digest = nil
}

func (s *scopeIDs) sequences() map[jobs.Digest]uint64 {
	if s == nil {
		return nil
	}
	return s.ids
}

// after returns the IDs with a higher sequence.
func (s *scopeIDs) after(sequence uint64) (ids []jobs.Digest) {
	if s == nil || s.newest <= sequence {
		return nil
	}
	for id, added := range s.ids {
		if added > sequence {
			ids = append(ids, id)
		}
	}
	return ids
}

func (s *scopeIDs) currentDigest() jobs.Digest {
	if s == nil {
		return digestOf(nil)
	}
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

func sortedUnion(a, b []jobs.Digest) []jobs.Digest {
	ids := slices.Concat(a, b)
	slices.SortFunc(ids, jobs.Digest.Compare)
	return slices.Compact(ids)
}

// IDs returns the IDs of a scope, sorted. It does not load an archived job, because an older steward compares its reports every minute.
func (q Query) IDs(scope Scope) (_ []jobs.Digest, err error) {
	var inMemory, archived []jobs.Digest
	switch {
	case q.s.unarchived.withScope(scope, func(listed *scopeIDs) { inMemory = listed.after(0) }):
	case scope.Reports:
		archived, err = q.s.archive.ReportIDs(scope.Shard)
	default:
		var all allJobsScope
		all, err = q.allJobs()
		archived = all.archivedIDs
	}
	if err != nil {
		return nil, err
	}
	return sortedUnion(archived, inMemory), nil
}

// Digest returns the SHA-256 over the sorted IDs of a scope: equal digests mean equal records.
func (q Query) Digest(scope Scope) (digest jobs.Digest, err error) {
	if q.s.unarchived.withScope(scope, func(listed *scopeIDs) { digest = listed.currentDigest() }) {
		return digest, nil
	}
	if !scope.Reports {
		all, err := q.allJobs()
		return all.digest, err
	}
	ids, err := q.s.archive.ReportIDs(scope.Shard)
	if err != nil {
		return jobs.Digest{}, err
	}
	return digestOf(ids), nil
}

// allJobsScope is the manifests and statements of all jobs, which only older peers compare.
type allJobsScope struct {
	archivedIDs []jobs.Digest // sorted
	archive     uint64        // the checksum of the archive that has archivedIDs
	unarchived  jobs.Digest   // the digest of the other records that digest covers
	digest      jobs.Digest
}

type allJobsCache struct {
	mu sync.Mutex
	allJobsScope
}

// allJobs brings the cached scope up to date, and returns it.
func (q Query) allJobs() (allJobsScope, error) {
	c := &q.s.allJobs
	c.mu.Lock()
	defer c.mu.Unlock()
	totals, err := q.s.archive.TotalsSince(archive.EarliestLiveExpiry(q.s.o.Wall()))
	if err != nil {
		return allJobsScope{}, err
	}
	if totals.Checksum != c.archive {
		ids, err := q.s.archive.CommonIDs()
		if err != nil {
			return allJobsScope{}, err
		}
		c.allJobsScope = allJobsScope{archivedIDs: ids, archive: totals.Checksum}
	}
	before := c.unarchived
	var inMemory []jobs.Digest
	q.s.unarchived.withScope(unarchived, func(listed *scopeIDs) {
		if c.unarchived = listed.currentDigest(); c.unarchived != before {
			inMemory = listed.after(0)
		}
	})
	if c.unarchived != before {
		c.digest = digestOf(sortedUnion(c.archivedIDs, inMemory))
	}
	return c.allJobsScope, nil
}

// syncedPart returns the part of a scope that is synced. That is only the unarchived jobs if there are more jobs than a peer without
// an archive can store. Such a peer would fill up with ended jobs, and might get a manifest without its end.
func (q Query) syncedPart(scope Scope) (Scope, error) {
	if scope != (Scope{}) {
		return scope, nil
	}
	totals, err := q.Totals()
	return Scope{Unarchived: totals.OverfillsOlderPeers()}, err
}
