package records

import (
	"crypto/sha256"
	"maps"
	"slices"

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

// IDs returns the IDs of a scope, sorted. It does not load an archived job, because a steward that lacks its tally compares its
// reports every minute.
func (q Query) IDs(scope Scope) (ids []jobs.Digest, err error) {
	if !q.s.unarchived.withScope(scope, func(listed *scopeIDs) { ids = listed.after(0) }) {
		ids, err = q.s.archive.ReportIDs(scope.Shard)
	}
	slices.SortFunc(ids, jobs.Digest.Compare)
	return ids, err
}

// Digest returns the SHA-256 over the sorted IDs of a scope: equal digests mean equal records.
func (q Query) Digest(scope Scope) (digest jobs.Digest, err error) {
	if q.s.unarchived.withScope(scope, func(listed *scopeIDs) { digest = listed.currentDigest() }) {
		return digest, nil
	}
	ids, err := q.s.archive.ReportIDs(scope.Shard)
	if err != nil {
		return jobs.Digest{}, err
	}
	return digestOf(ids), nil
}
