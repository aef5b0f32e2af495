package records

import (
	"encoding/binary"
	"maps"
	"slices"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

func mismatchPrefix(job jobs.JobID) []byte { return append([]byte{byMismatch}, job[:]...) }

func mismatchKey(shard jobs.ShardID) []byte {
	return binary.BigEndian.AppendUint32(mismatchPrefix(shard.Job), shard.Shard)
}

// reportCount collects the number of a shard's reports and the checksum of each author's.
type reportCount struct {
	reports  uint64
	byAuthor map[jobs.KeyID]uint32
}

// countReports counts the stored reports of a shard that include selects.
func (a *archiveTx) countReports(shard jobs.ShardID, include func(jobs.Digest) bool) reportCount {
	count := reportCount{byAuthor: map[jobs.KeyID]uint32{}}
	for k, v := range withPrefix(a.records, reportPrefix(shard)) {
		id := key(k).id()
		if !include(id) {
			continue
		}
		a.countMapped(len(v))
		stored, err := decodeEntry(k, v)
		if !a.checkDecoded(err) {
			break
		}
		author, err := reportAuthor(stored.Envelope)
		if !a.checkDecoded(err) {
			break
		}
		count.reports++
		count.byAuthor[author] ^= binary.BigEndian.Uint32(id[:])
	}
	return count
}

// reportAuthor returns the author of a verified report.
func reportAuthor(e record.Envelope) (jobs.KeyID, error) {
	if len(e.Signatures) == 1 {
		return e.Signatures[0].Signer(), nil
	}
	r, err := record.DecodeReport(e.Payload)
	if err != nil {
		return jobs.KeyID{}, err
	}
	return r.Author, nil
}

// CountReports returns a shard's tally with the number and checksums of its reports. It calls f like WithLedger, with the ledger of
// exactly those reports.
func (s *Store) CountReports(shard jobs.ShardID, f func(*ledger.Ledger)) (*gridv1.ShardTally, error) {
	var inLedger map[jobs.Digest]uint64
	err := s.WithLedger(shard, func(l *ledger.Ledger) {
		inLedger = maps.Clone(s.reportsOf(s.jobs[shard.Job], shard.Shard))
		f(l)
	})
	if err != nil {
		return nil, err
	}
	var count reportCount
	err = s.viewArchive(func(a *archiveTx) error {
		count = a.countReports(shard, func(id jobs.Digest) bool { return inLedger[id] != 0 })
		return nil
	})
	return &gridv1.ShardTally{Reports: count.reports, AuthorChecksums: slices.Sorted(maps.Values(count.byAuthor))}, err
}

// matchesTally reports whether the stored reports of each author are exactly the counted ones.
func (a *archiveTx) matchesTally(shard jobs.ShardID, counted *gridv1.ShardTally) bool {
	count := a.countReports(shard, func(jobs.Digest) bool { return true })
	for _, checksum := range count.byAuthor {
		if _, found := slices.BinarySearch(counted.GetAuthorChecksums(), checksum); !found {
			return false
		}
	}
	return true
}

// markMismatch brings a shard's row in byMismatch up to date.
func (a *archiveTx) markMismatch(shard jobs.ShardID, counted *gridv1.ShardTally) {
	if a.matchesTally(shard, counted) {
		a.check(a.index.Delete(mismatchKey(shard)))
	} else {
		a.check(a.index.Put(mismatchKey(shard), []byte{}))
	}
}

// MismatchedShards returns the shards of live, archived jobs of which this store may have uncounted reports. It may also just have
// a part of an author's counted reports, which a sync with a keeper completes.
func (s *Store) MismatchedShards() (shards []jobs.ShardID, err error) {
	var matching []jobs.ShardID
	err = s.viewArchive(func(a *archiveTx) error {
		for k := range withPrefix(a.index, []byte{byMismatch}) {
			shard := jobs.ShardID{Job: jobs.JobID(k[1:33]), Shard: binary.BigEndian.Uint32(k[33:])}
			if a.liveManifest(shard.Job) == nil {
				continue
			}
			if a.matchesTally(shard, a.shardTally(shard)) {
				matching = append(matching, shard)
			} else {
				shards = append(shards, shard)
			}
		}
		return nil
	})
	if err != nil || len(matching) == 0 {
		return shards, err
	}
	return shards, s.updateArchive(s.db.Update, func(a *archiveTx) error {
		for _, shard := range matching {
			a.markMismatch(shard, a.shardTally(shard)) // A report may have arrived meanwhile.
		}
		return nil
	})
}
