package records

import (
	"encoding/binary"
	"maps"
	"slices"

	"idlegrid/agent/peer"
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

// Mismatch is a shard of an archived job whose stored reports differ from its tally. Some may be uncounted. Or the store has only a
// part of an author's reports, or is a keeper that lacks some.
type Mismatch struct {
	Shard           jobs.ShardID
	Stored, Counted uint64 // reports
	// OnlyWorked is set if this peer is no keeper, and has only its own reports.
	OnlyWorked bool
}

// mismatch compares the stored reports of a shard with its tally, and returns nil if they match.
func (a *archiveTx) mismatch(shard jobs.ShardID, counted *gridv1.ShardTally) *Mismatch {
	self := a.store.o.Self
	count := a.countReports(shard, func(jobs.Digest) bool { return true })
	isKeeper := len(Keepers(counted.GetKeepers(), []peer.Member{{ID: self}})) > 0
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
func (a *archiveTx) markMismatch(shard jobs.ShardID, counted *gridv1.ShardTally) {
	if a.mismatch(shard, counted) == nil {
		a.check(a.index.Delete(mismatchKey(shard)))
	} else {
		a.check(a.index.Put(mismatchKey(shard), []byte{}))
	}
}

// Mismatches returns the mismatches of the live jobs.
func (s *Store) Mismatches() (found []Mismatch, err error) {
	var matching []jobs.ShardID
	err = s.viewArchive(func(a *archiveTx) error {
		for k := range withPrefix(a.index, []byte{byMismatch}) {
			shard := jobs.ShardID{Job: jobs.JobID(k[1:33]), Shard: binary.BigEndian.Uint32(k[33:])}
			if a.liveManifest(shard.Job) == nil {
				continue
			}
			if m := a.mismatch(shard, a.shardTally(shard)); m == nil {
				matching = append(matching, shard)
			} else {
				found = append(found, *m)
			}
		}
		return nil
	})
	if err != nil || len(matching) == 0 {
		return found, err
	}
	return found, s.updateArchive(s.db.Update, func(a *archiveTx) error {
		for _, shard := range matching {
			a.markMismatch(shard, a.shardTally(shard)) // A report may have arrived meanwhile.
		}
		return nil
	})
}
