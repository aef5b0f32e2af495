package records

import (
	"iter"
	"maps"
	"time"

	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

// shardReports is the IDs of a shard's reports, and the ledger that is computed from them. It is used under the lock of its job's set.
//
// The ledger is a cache. It frees entries and reads their reports again, and would continue without a report that cannot be read. A
// read error therefore discards the ledger, and its next user rebuilds it or gets an error.
type shardReports struct {
	*scopeIDs
	job     *wholeJob
	number  uint32
	ledger  *ledger.Ledger // nil if it must be rebuilt
	readErr error          // that has discarded the ledger

	unavailable map[jobs.Digest]bool // kept for a rebuild; see Store.SetUnavailable
}

// ledgers iterates over the ledgers that are in memory.
func (j *wholeJob) ledgers() iter.Seq[*ledger.Ledger] {
	return func(yield func(*ledger.Ledger) bool) {
		for _, shard := range j.shards {
			if shard.ledger != nil && !yield(shard.ledger) {
				return
			}
		}
	}
}

// newLedger returns a ledger without reports.
func (j *wholeJob) newLedger(shard uint32) *ledger.Ledger {
	l := ledger.New(ledger.TermsOf(j.ID, j.Manifest, shard))
	j.applyRulings(l)
	j.applyEnd(l)
	return l
}

func (j *wholeJob) applyRulings(l *ledger.Ledger) {
	for _, r := range j.rulings {
		l.AddRuling(r.id, r.Ruling)
	}
}

func (j *wholeJob) applyEnd(l *ledger.Ledger) {
	if j.cancelled {
		l.Cancel()
	}
	if j.sealed {
		l.Seal()
	}
}

// withLedger implements Store.WithLedger.
func (j *wholeJob) withLedger(n uint32, use func(*ledger.Ledger)) error {
	if n >= j.Manifest.Shards() {
		return jobs.Errorf(jobs.Invalid, "job %s has %d shards, no number %d", j.ID.Short(), j.Manifest.Shards(), n)
	}
	shard := j.shards[n]
	if shard == nil {
		use(j.newLedger(n))
		return nil
	}
	if shard.ledger == nil {
		shard.ledger, shard.readErr = j.newLedger(n), nil
		shard.ledger.SetUnavailable(shard.unavailable)
		for id := range shard.ids {
			shard.loadIntoLedger(id)
		}
	}
	shard.useLedger(use)
	return shard.readErr
}

// setUnavailable implements Store.SetUnavailable.
func (s *shardReports) setUnavailable(reports map[jobs.Digest]bool, now time.Time) (changed bool, reopened uint64) {
	changed, s.unavailable = !maps.Equal(s.unavailable, reports), maps.Clone(reports)
	s.useLedger(func(l *ledger.Ledger) {
		before := l.Counts(now).Open
		if l.SetUnavailable(reports); s.readErr == nil {
			reopened = max(l.Counts(now).Open, before) - before
		}
	})
	return changed, reopened
}

// useLedger calls use if the ledger is in memory.
func (s *shardReports) useLedger(use func(*ledger.Ledger)) {
	if l := s.ledger; l != nil {
		before := l.Loaded()
		use(l)
		s.job.set.countEntriesLocked(l.Loaded() - before)
	}
}

func (s *shardReports) loadIntoLedger(id jobs.Digest) {
	if s.ledger == nil { // An earlier read has failed.
		return
	}
	if r := s.readReport(id); r != nil {
		s.addToLedger(id, r)
	}
}

func (s *shardReports) addToLedger(id jobs.Digest, r *record.Report) {
	set := s.job.set
	s.useLedger(func(l *ledger.Ledger) {
		if set.revoked.Voids(r.Author) {
			l.Revoke(r.Author)
		}
		if _, err := l.AddReport(id, r); err != nil {
			set.log.Error("ledger refuses a verified report", "id", id, "err", err) // unitsExist should have refused it.
		}
	})
}

// readReport reads a report for the ledger. After an error it discards the ledger, and returns nil.
func (s *shardReports) readReport(id jobs.Digest) *record.Report {
	a, err := s.job.read(stored.ReportKey(jobs.ShardID{Job: s.job.ID, Shard: s.number}, id))
	if err != nil {
		s.ledger, s.readErr = nil, err
		return nil
	}
	return a.payload.(*record.Report)
}
