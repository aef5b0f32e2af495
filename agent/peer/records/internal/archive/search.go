package archive

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math"
	"time"

	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// maxRecentScan bounds the jobs among which a search looks for recent names.
const maxRecentScan = 10_000

// Submitters selects the jobs of one submitter. The zero value selects those of all.
type Submitters jobs.KeyID

// Includes reports whether a submitter is selected.
func (s Submitters) Includes(id jobs.KeyID) bool { return s == Submitters{} || s == Submitters(id) }

// Newest returns up to limit of the newest jobs that matches accepts, the newest first.
func (a *Archive) Newest(of Submitters, limit int, matches func(jobs.JobID) bool) ([]jobs.JobID, error) {
	return read(a, func(t *tx) (ids []jobs.JobID) {
		for e := range t.newest(of, math.MaxInt) {
			if len(ids) >= limit {
				break
			}
			if matches(e.job) {
				ids = append(ids, e.job)
			}
		}
		return ids
	})
}

// NewestOfEach returns up to so many of each submitter's newest jobs that have not expired.
func (a *Archive) NewestOfEach(perSubmitter int) ([]jobs.JobID, error) {
	return read(a, func(t *tx) (ids []jobs.JobID) {
		now, counts := secondAtOrAfter(t.now), map[jobs.KeyID]int{}
		for e := range t.newest(Submitters{}, math.MaxInt) {
			if e.expires >= now && counts[e.submitter] < perSubmitter {
				counts[e.submitter]++
				ids = append(ids, e.job)
			}
		}
		return ids
	})
}

// ExpiringBetween returns the jobs, live or not, that expire in a period. The period includes its start but not its end. Both are
// rounded down to seconds.
func (a *Archive) ExpiringBetween(start, end time.Time) ([]jobs.JobID, error) {
	return read(a, func(t *tx) (ids []jobs.JobID) {
		for e := range t.expiringAfter(start.Unix(), jobs.JobID{}) {
			if e.expires >= end.Unix() {
				break
			}
			ids = append(ids, e.job)
		}
		return ids
	})
}

// Search describes jobs by their age, name or ID.
type Search struct {
	Of         Submitters
	Recent     int      // so many of the newest jobs, and the newest job of so many names
	Names      []uint32 // see NameChecksum
	IDPrefixes [][]byte
}

// Candidates returns every job that a search may mean. The list can have duplicates, and an ID prefix matches any submitter's jobs,
// live or not.
func (a *Archive) Candidates(s Search) ([]jobs.JobID, error) {
	return read(a, func(t *tx) []jobs.JobID {
		ids := t.recent(s.Of, s.Recent)
		for _, checksum := range s.Names {
			ids = append(ids, t.named(s.Of, checksum)...)
		}
		for _, prefix := range s.IDPrefixes {
			for k := range stored.WithPrefix(t.Tallies, prefix) {
				id, err := jobs.JobIDFromBytes(k)
				if err != nil {
					t.check(t.DB.MarkDamaged(err))
				}
				ids = append(ids, id)
			}
		}
		return ids
	})
}

// Reruns returns the jobs, live or not, whose manifests name one of the originals as the job that they run again.
func (a *Archive) Reruns(originals []jobs.JobID) ([]jobs.JobID, error) {
	return readEach(a, originals, func(t *tx, original jobs.JobID) (ids []jobs.JobID) {
		for k := range t.rows(stored.WithPrefix(t.index, familyPrefix(original))) {
			ids = append(ids, jobAtEnd(k))
		}
		return ids
	})
}

// newest iterates over up to limit live jobs, the newest first.
func (t *tx) newest(of Submitters, limit int) iter.Seq[indexEntry] {
	return func(yield func(indexEntry) bool) {
		left, earliest := limit, secondAtOrAfter(EarliestLiveExpiry(t.now))
		for e := range t.entries(stored.Descend(t.index, []byte{byAge})) {
			if left <= 0 {
				return
			}
			if e.expires < earliest || !of.Includes(e.submitter) {
				continue
			}
			if left--; !yield(e) {
				return
			}
		}
	}
}

func secondAtOrAfter(t time.Time) int64 { return t.Add(time.Second - 1).Unix() }

// recent returns the n newest jobs, and the newest job of each of the last n names.
func (t *tx) recent(of Submitters, n int) (ids []jobs.JobID) {
	if n == 0 {
		return nil
	}
	names := map[uint64]bool{}
	for e := range t.newest(of, maxRecentScan) {
		if len(ids) < n || !names[e.nameHash] {
			ids = append(ids, e.job)
		}
		if names[e.nameHash] = true; len(names) == n {
			break
		}
	}
	return ids
}

// named returns the jobs that a name with this checksum may mean: for each name and submitter, the newest ones up to the first
// that is not about to expire.
func (t *tx) named(of Submitters, checksum uint32) (ids []jobs.JobID) {
	prefix, groups := namePrefix(checksum), t.index.Cursor()
	for k, v := groups.Seek(prefix); bytes.HasPrefix(k, prefix) && t.checkRow(k, v); k, v = groups.Seek(stored.PastPrefix(k[:nameGroupLength])) {
		if !of.Includes(jobs.KeyID(k[nameGroupLength-32 : nameGroupLength])) {
			continue
		}
		ids = append(ids, t.newestInGroup(k[:nameGroupLength])...)
	}
	return ids
}

func (t *tx) newestInGroup(group []byte) (ids []jobs.JobID) {
	for k, v := range t.rows(stored.Descend(t.index, group)) {
		left := time.Unix(int64(binary.BigEndian.Uint64(v)), 0).Sub(t.now)
		if left >= -ledger.Skew {
			ids = append(ids, jobAtEnd(k))
		}
		if left > ledger.Skew {
			break
		}
	}
	return ids
}
