package records

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

// wholeJob is a job with the IDs of all its records, its quotas and its ledgers. It is used only under the lock of its set.
type wholeJob struct {
	*summary
	set     *jobSet
	shards  map[uint32]*shardReports // only those with reports, so that asking for ledgers cannot fill a peer's memory
	rulings []ruling
	fetched map[jobs.Digest]bool // packs that the submitter has
	quotas  quotas

	endedAt time.Time // when this process learned that the job is over
	freed   bool      // Sweep has released its blobs
	unused  bool      // archived, and not needed since the last Trim
}

type ruling struct {
	id jobs.Digest
	*record.Ruling
}

// update replaces the summary with a changed copy, and passes the job's end on to its ledgers.
func (j *wholeJob) update(change func(*summary)) {
	j.summary = new(*j.summary)
	if change(j.summary); !j.over() {
		return
	}
	if j.endedAt.IsZero() {
		j.endedAt = time.Now()
	}
	for l := range j.ledgers() {
		j.applyEnd(l)
	}
}

// add applies a stored report or statement, unless another caller has done so meanwhile.
func (j *wholeJob) add(a accepted) {
	if a.reservedIn != j { // The job was loaded after the record was verified.
		j.quotas.add(a.id, a.charge)
	}
	if _, known := j.set.index[a.id]; known {
		j.quotas.remove(a.id, a.account)
	} else if r, ok := a.payload.(*record.Report); ok {
		j.listReport(a.key).addToLedger(a.id, r)
	} else {
		j.applyStatement(a)
	}
}

func (j *wholeJob) listReport(k stored.Key) *shardReports {
	n := k.Shard().Shard
	if j.shards[n] == nil {
		j.shards[n] = &shardReports{scopeIDs: newScopeIDs(), job: j, number: n, ledger: j.newLedger(n)}
	}
	j.set.listLocked(k, j.shards[n].scopeIDs)
	return j.shards[n]
}

func (j *wholeJob) applyStatement(a accepted) {
	j.update(func(s *summary) {
		s.records = append(s.records, j.set.listLocked(a.key, j.set.common))
		s.addStatement(a)
	})
	switch p := a.payload.(type) {
	case *record.Ruling:
		j.rulings = append(j.rulings, ruling{a.id, p})
		for l := range j.ledgers() {
			l.AddRuling(a.id, p)
		}
	case *record.Fetched:
		for _, pack := range p.Packs {
			j.fetched[pack] = true
		}
	}
}

// reports returns the IDs of a shard's reports, or nil.
func (j *wholeJob) reports(shard uint32) *scopeIDs {
	if reports := j.shards[shard]; reports != nil {
		return reports.scopeIDs
	}
	return nil
}

// displace takes the records that exceed a quota out of memory, and returns their keys. This peer's own reports are its journal, and stay.
func (j *wholeJob) displace(from account) (gone []stored.Key, err error) {
	for r := j.quotas[from]; r != nil && r.used > r.limit && from.author != j.set.self; {
		n := len(r.records) - 1
		last := r.records[n].id
		k, ok := j.set.index[last]
		if !ok || n > 0 && r.records[n-1].id == last { // Another caller is about to add it, and then calls displace.
			break
		}
		if err = j.drop(k); err != nil {
			break
		}
		j.quotas.remove(last, from)
		gone = append(gone, k)
	}
	if len(gone) > 0 && from.kind == stored.KindRuling {
		for l := range j.ledgers() {
			j.applyRulings(l) // The displaced ones may have overruled them.
		}
	}
	return gone, err
}

// drop takes a record out of memory. A cancellation or a seal is displaced only by another one, so the job stays over.
func (j *wholeJob) drop(k stored.Key) error {
	a, err := j.read(k)
	if errors.Is(err, errMissing) {
		return nil
	}
	if err != nil {
		return err
	}
	j.unlist(k)
	switch p := a.payload.(type) {
	case *record.Report:
		j.shards[p.Shard].useLedger(func(l *ledger.Ledger) { l.Forget(a.id, p) })
	case *record.Ruling:
		for l := range j.ledgers() {
			l.ForgetRuling(a.id, p)
		}
	}
	return nil
}

// unlist removes a record from everything but the ledgers and quotas.
func (j *wholeJob) unlist(k stored.Key) {
	if k.Kind() == stored.KindReport {
		j.set.unlistLocked(k.ID(), j.reports(k.Shard().Shard))
		return
	}
	j.set.unlistLocked(k.ID(), j.set.common)
	j.rulings = slices.DeleteFunc(j.rulings, func(r ruling) bool { return r.id == k.ID() })
	j.update(func(s *summary) {
		s.records = slices.DeleteFunc(slices.Clone(s.records), func(r listedRecord) bool { return r.id == k.ID() })
	})
}

var errMissing = errors.New("a record has disappeared")

// read reads a listed record. A missing one is no evidence of damage, because it may have been displaced while the job was loaded. It
// gives one error, and is then no longer listed, so that a sync can fetch it again.
func (j *wholeJob) read(k stored.Key) (accepted, error) {
	return stored.View(j.set.db, func(tx *stored.Tx) (accepted, error) {
		r, err := tx.Get(k)
		if err != nil {
			return accepted{}, err
		}
		if r == nil {
			j.forgetMissing(k)
			return accepted{}, fmt.Errorf("%w: %s", errMissing, k.ID())
		}
		return decodeEntry(tx.DB, stored.Entry{Key: k, Record: *r})
	})
}

func (j *wholeJob) forgetMissing(k stored.Key) {
	j.unlist(k)
	for account := range j.quotas {
		j.quotas.remove(k.ID(), account)
	}
	for _, shard := range j.shards {
		shard.ledger = nil
	}
}
