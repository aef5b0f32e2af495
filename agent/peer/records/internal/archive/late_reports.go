package archive

import (
	"encoding/binary"
	"maps"
	"slices"

	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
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
func countReports(file *stored.Tx, shard jobs.ShardID, include func(jobs.Digest) bool) (reportCount, error) {
	count := reportCount{byAuthor: map[jobs.KeyID]uint32{}}
	err := file.Each(stored.ReportPrefix(shard), func(e stored.Entry) error {
		id := e.Key.ID()
		if !include(id) {
			return nil
		}
		author, err := reportAuthor(e.Envelope)
		if err != nil {
			return stored.Undecodable(e.Key, err)
		}
		count.reports++
		count.byAuthor[author] ^= binary.BigEndian.Uint32(id[:])
		return nil
	})
	return count, err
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

// CountReports returns a tally with the number and checksums of the selected reports of a shard, which need not be archived.
func (a *Archive) CountReports(shard jobs.ShardID, include func(jobs.Digest) bool) (*gridv1.ShardTally, error) {
	return stored.View(a.db, func(file *stored.Tx) (*gridv1.ShardTally, error) {
		count, err := countReports(file, shard, include)
		return &gridv1.ShardTally{Reports: count.reports, AuthorChecksums: slices.Sorted(maps.Values(count.byAuthor))}, err
	})
}

// Mismatch is a shard whose stored reports differ from its tally. The fields are those of records.Mismatch.
type Mismatch struct {
	Shard           jobs.ShardID
	Stored, Counted uint64
	OnlyWorked      bool
}

// mismatch compares the stored reports of a shard with its tally, and returns nil if they match.
func (t *tx) mismatch(shard jobs.ShardID, counted *gridv1.ShardTally) *Mismatch {
	self := t.archive.self
	count, err := countReports(t.Tx, shard, func(jobs.Digest) bool { return true })
	t.check(err)
	isKeeper := IsKeeper(counted.GetKeepers(), self)
	m := &Mismatch{Shard: shard, Stored: count.reports, Counted: counted.GetReports(), OnlyWorked: !isKeeper}
	matches := !isKeeper || m.Stored >= m.Counted
	for author, checksum := range count.byAuthor {
		_, found := slices.BinarySearch(counted.GetAuthorChecksums(), checksum)
		matches, m.OnlyWorked = matches && found, m.OnlyWorked && author == self
	}
	if matches {
		return nil
	}
	return m
}

// markMismatch brings a shard's row in byMismatch up to date.
func (t *tx) markMismatch(shard jobs.ShardID, counted *gridv1.ShardTally) {
	if t.mismatch(shard, counted) == nil {
		t.check(t.index.Delete(mismatchKey(shard)))
	} else {
		t.check(t.index.Put(mismatchKey(shard), []byte{}))
	}
}

// Mismatches examines the shards that did not match their tallies, or have got reports since. Those that match now are settled:
// they are examined again until the caller passes them to Settle.
func (a *Archive) Mismatches() (found []Mismatch, settled []jobs.ShardID, err error) {
	marked, err := read(a, func(t *tx) (shards []jobs.ShardID) {
		for k := range t.rows(stored.WithPrefix(t.index, []byte{byMismatch})) {
			if job := jobs.JobID(k[1:33]); t.liveManifest(job) != nil {
				shards = append(shards, jobs.ShardID{Job: job, Shard: binary.BigEndian.Uint32(k[33:])})
			}
		}
		return shards
	})
	if err != nil {
		return nil, nil, err
	}
	for _, shard := range marked {
		switch m, err := read(a, func(t *tx) *Mismatch { return t.mismatch(shard, t.shardTally(shard)) }); {
		case err != nil:
			return nil, nil, err
		case m == nil:
			settled = append(settled, shard)
		default:
			found = append(found, *m)
		}
	}
	return found, settled, nil
}

// Settle takes shards out of Mismatches, except those that have got another late report meanwhile.
func (a *Archive) Settle(file *stored.Tx, shards []jobs.ShardID) error {
	return a.within(file, func(t *tx) {
		for _, shard := range shards {
			t.markMismatch(shard, t.shardTally(shard))
		}
	})
}
