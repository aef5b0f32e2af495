package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/bbolt"

	"idlegrid/agent/peer/failpoint"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
)

const (
	// urgentReports is how many of a shard's first reports never wait for a group commit. They are often all that a short job has.
	urgentReports = 16
	// jobsPerTransaction bounds the jobs that one transaction loads, archives or deletes, because all their data is in memory together.
	jobsPerTransaction = 25
)

// commitFunc is Update, Batch or Grouped of the file.
type commitFunc func(func(*bbolt.Tx) error) error

// update runs a transaction that writes.
func (s *Store) update(commit commitFunc, change func(*stored.Tx) error) error {
	return s.o.Disk.Do(func() error {
		return commit(func(tx *bbolt.Tx) error {
			err := change(stored.NewTx(s.db, tx))
			failpoint.Hit("records.committing")
			return err
		})
	})
}

// sharedCommit returns a commit that other writers may join.
func (s *Store) sharedCommit(isUrgent bool) commitFunc {
	if isUrgent || !s.o.GroupCommits || s.o.Reader {
		return s.db.Batch
	}
	return s.db.Grouped
}

// isUrgent reports whether a record must not wait for a group commit. Only the reports of unarchived jobs wait, after urgentReports.
func (s *Store) isUrgent(a accepted) (urgent bool) {
	scope := a.scope()
	s.unarchived.withScope(scope, func(listed *scopeIDs) { urgent = !scope.Reports || len(listed.sequences()) < urgentReports })
	return urgent
}

// write stores admitted records, brings them into memory, and deletes the records that they displace.
func (s *Store) write(ctx context.Context, add []accepted) error {
	if len(add) == 0 {
		return nil
	}
	var displaced []stored.Key
	var displaceErr error
	collect := func(keys []stored.Key, err error) {
		displaced, displaceErr = append(displaced, keys...), cmp.Or(displaceErr, err)
	}
	var late []accepted
	err := ctx.Err()
	if err == nil {
		failpoint.Hit("records.writing")
		err = s.update(s.sharedCommit(slices.ContainsFunc(add, s.isUrgent)), func(tx *stored.Tx) error {
			archived, err := s.put(tx, add)
			tx.DB.AfterCommit(func() {
				failpoint.Hit("records.written")
				var current []accepted
				current, late = s.unarchived.route(add, archived)
				collect(s.unarchived.apply(current))
			})
			return err
		})
	}
	collect(s.loaded.apply(late)) // This may wait for a load, which must not delay the next commit.
	if err != nil {
		for _, a := range add {
			collect(a.release())
		}
	}
	if err := errors.Join(err, displaceErr, s.deleteRecords(displaced)); err != nil {
		return fmt.Errorf("write records: %w", err)
	}
	return nil
}

// put writes records and the chains of their new authors. It returns those of their jobs that are archived.
func (s *Store) put(tx *stored.Tx, add []accepted) (archived map[jobs.JobID]bool, err error) {
	keys := make([]stored.Key, len(add))
	for i, a := range add {
		keys[i] = a.key
		if err := cmp.Or(s.authors.put(tx, a.newAuthors), tx.Put(a.key, stored.Record(a.Record))); err != nil {
			return nil, err
		}
	}
	return s.archive.RecordsChanged(tx, keys)
}

// deleteJobs deletes jobs that are not in memory from the file.
func (s *Store) deleteJobs(list []jobs.JobID) error {
	for part := range slices.Chunk(list, jobsPerTransaction) {
		if err := s.update(s.db.Update, func(tx *stored.Tx) error { return s.archive.DeleteJobs(tx, part) }); err != nil {
			return err
		}
	}
	return nil
}

// deleteRecords deletes displaced records from the file.
func (s *Store) deleteRecords(keys []stored.Key) error {
	if len(keys) == 0 {
		return nil
	}
	return s.update(s.db.Batch, func(tx *stored.Tx) error {
		for _, k := range keys {
			if err := tx.Records.Delete(k[:]); err != nil {
				return err
			}
		}
		_, err := s.archive.RecordsChanged(tx, keys)
		return err
	})
}
