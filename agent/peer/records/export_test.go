package records

import (
	"encoding/binary"
	"errors"
	"slices"
	"testing"
	"time"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer/records/internal/archive"
	"idlegrid/agent/peer/records/internal/dbfile"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
)

// For tests of what has no other way in.
var (
	Window  = window
	Compare = compare
)

// Spare is what each author may say beyond a job's size, and SpareLater what in records of unknown types.
const (
	Spare      = spare
	SpareLater = spareLater
)

// KeepEnded is how long after its expiry a job is deleted.
const KeepEnded = keepEnded

// Confirm makes a store's clock readings confirm a time, as if its peer had run for a day since.
func (s *Store) Confirm(at time.Time) {
	s.clock.readings = slices.Repeat([]int64{at.Unix()}, confirmations)
}

// SetBoot writes the number of the last start into a file.
func SetBoot(t *testing.T, path string, boot uint64) {
	t.Helper()
	db, err := dbfile.Open(dbfile.Options{Path: path, Buckets: stored.Buckets})
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		return tx.Bucket(stored.BucketMeta).Put([]byte("boot"), binary.BigEndian.AppendUint64(nil, boot))
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
}

// Used returns how much an author's accounts of a shard hold but for records of unknown types, and how many accounts there are.
func (s *Store) Used(shard jobs.ShardID, author jobs.KeyID) (used uint64, accounts int) {
	return s.used(shard.Job, func(a account) bool {
		return a.shard == shard.Shard && a.author == author && a.kind != stored.KindLater
	})
}

func (s *Store) used(of jobs.JobID, selects func(account) bool) (used uint64, accounts int) {
	for _, set := range []*jobSet{s.unarchived.jobSet, s.loaded.jobSet} {
		set.mu.Lock()
		for id, job := range set.jobs {
			for a, r := range job.quotas {
				if accounts++; id == of && selects(a) {
					used += r.used
				}
			}
		}
		set.mu.Unlock()
	}
	return used, accounts
}

// MaxLater bounds a record of an unknown type, in bytes.
const MaxLater = maxLater

// KeepAsLater writes a record into a file as a version keeps it that does not know its type.
func KeepAsLater(t *testing.T, path string, job jobs.JobID, o WithChains) {
	t.Helper()
	db, err := dbfile.Open(dbfile.Options{Path: path, Buckets: stored.Buckets})
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		value, err := proto.Marshal(recordToProto(o.Record, nil))
		k := stored.KeyOf(job, stored.KindLater, 0, o.Envelope.ID())
		return errors.Join(err, tx.Bucket(stored.BucketRecords).Put(k[:], value))
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
}

// UsedLater is Used for records of unknown types.
func (s *Store) UsedLater(job jobs.JobID, author jobs.KeyID) (used uint64, accounts int) {
	return s.used(job, func(a account) bool { return a == account{author: author, kind: stored.KindLater} })
}

// Authors returns how many authors the store knows.
func (s *Store) Authors() int { return len(s.Certified()) }

// Ledgers returns how many ledgers the store holds of a job.
func (s *Store) Ledgers(id jobs.JobID) (n int) {
	s.unarchived.with(id, func(job *wholeJob) { n = len(slices.Collect(job.ledgers())) })
	return n
}

// MaxLoadedEntries bounds the entries of finished bundles in memory.
const MaxLoadedEntries = maxLoadedEntries

// MaxSeen is how many agents are remembered that may hold blobs.
const MaxSeen = maxSeen

// Seen returns how many are.
func (s *Store) Seen() int {
	s.holders.mu.Lock()
	defer s.holders.mu.Unlock()
	return len(s.holders.last)
}

// Begin is the first half of Add, as of a call that is overtaken by another; end is the rest.
func (s *Store) Begin(t *testing.T, o WithChains) (end func() error) {
	t.Helper()
	a, err := s.admitOne(o, o.Envelope.ID())
	if err != nil {
		t.Fatal(err)
	}
	return func() error { return s.write(t.Context(), []accepted{*a}) }
}

// InMemory returns the number of jobs and records in memory.
func (s *Store) InMemory() int {
	_, n := s.unarchived.count()
	for _, set := range []*jobSet{s.unarchived.jobSet, s.loaded.jobSet} {
		set.mu.Lock()
		n += len(set.jobs) + len(set.byAge) + len(set.index) + len(set.common.ids)
		set.mu.Unlock()
	}
	return n
}

// OnDisk returns the number of records, tallies and index rows.
func (s *Store) OnDisk() (int, error) {
	return stored.View(s.db, func(tx *stored.Tx) (int, error) {
		return tx.Records.Stats().KeyN + tx.Tallies.Stats().KeyN + tx.Bolt.Bucket(stored.BucketIndex).Stats().KeyN, nil
	})
}

// BeforeRead sets a function that can delay or fail each read transaction.
func (s *Store) BeforeRead(f func() error) { s.db.BeforeView = f }

// DeleteLikeOlderRelease deletes a job's records, but not its tally and index rows.
func (s *Store) DeleteLikeOlderRelease(job jobs.JobID) error {
	return s.db.Update(func(tx *bbolt.Tx) error { return stored.DeletePrefix(tx.Bucket(stored.BucketRecords), job[:]) })
}

// ArchivePage is the length of a full list of archived jobs.
const ArchivePage = archive.PageLength

// MaxLoadedArchived bounds the archived jobs in memory.
const MaxLoadedArchived = maxLoadedArchived

// JobsPerTransaction is how many jobs are loaded together.
const JobsPerTransaction = jobsPerTransaction
