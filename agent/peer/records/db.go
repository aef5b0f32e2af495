package records

import (
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"

	"go.etcd.io/bbolt"

	"idlegrid/agent/peer/records/internal/dbfile"
	"idlegrid/agent/peer/records/internal/stored"
)

// ErrDamaged is wrapped by the errors about a damaged file, whose kind is jobs.Corrupt.
var ErrDamaged = dbfile.ErrDamaged

// ErrRead is wrapped by the error of a lookup that could not read the file. It says nothing about whether the job or record exists.
var ErrRead = stored.ErrRead

// Damaged returns a channel that is closed when the store's file turns out to be damaged. From then on every read and write
// fails, and the store can only be closed.
func (s *Store) Damaged() <-chan struct{} { return s.db.Damaged() }

// Damage returns the damage that was found in the store's file, or nil.
func (s *Store) Damage() error { return s.db.Damage() }

// DB returns the peer's bbolt file, for tests. Its transactions panic or block if the file is damaged.
func (s *Store) DB() *bbolt.DB { return s.db.Bolt() }

// UpdateBucket changes a small bucket of another package, which it creates if necessary. Unlike a transaction of DB, it
// detects a damaged file.
func (s *Store) UpdateBucket(name []byte, change func(*bbolt.Bucket) error) error {
	return s.db.Update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucketIfNotExists(name)
		if err != nil {
			return err
		}
		if err := s.db.CheckEntries(name, b); err != nil {
			return err
		}
		return change(b)
	})
}

// ViewBucket is UpdateBucket for reading, which also works on a full disk. It does not call read if the bucket does not exist.
func (s *Store) ViewBucket(name []byte, read func(*bbolt.Bucket) error) error {
	return s.db.View(func(tx *bbolt.Tx) error {
		b := tx.Bucket(name)
		if b == nil {
			return nil
		}
		if err := s.db.CheckEntries(name, b); err != nil {
			return err
		}
		return read(b)
	})
}

// CopyTo writes a consistent copy of the store's file. Writes that make the file grow wait until it returns.
func (s *Store) CopyTo(w io.Writer) error {
	return s.db.View(func(tx *bbolt.Tx) error {
		_, err := tx.WriteTo(w)
		return err
	})
}

// InUse reports whether a process has the bbolt file at path open. Without a file nobody has.
func InUse(path string) (bool, error) {
	release, inUse, err := Hold(path)
	if inUse || err != nil {
		return inUse, err
	}
	return false, release()
}

// Hold keeps every process from opening the bbolt file at path until release is called, unless one has it open
// already. Without a file, and with a damaged one, there is nothing to hold.
func Hold(path string) (release func() error, inUse bool, err error) { return dbfile.Hold(path) }

// NextBoot reserves a number above Boot and all earlier ones, for a peer that rejoins the pool without a restart.
//
// The number makes member names and report counters new after each start. It is at least the time in seconds, so that it also grows
// if the state folder was lost or restored from a backup. Seconds fit into the upper half of a report counter until 2106.
func (s *Store) NextBoot() (uint64, error) {
	now := s.o.Wall()
	var boot uint64
	err := s.db.Update(func(tx *bbolt.Tx) error {
		b := tx.Bucket(stored.BucketMeta)
		if old := b.Get([]byte("boot")); len(old) == 8 {
			boot = binary.BigEndian.Uint64(old)
		}
		boot = max(boot+1, uint64(max(0, now.Unix())))
		return b.Put([]byte("boot"), binary.BigEndian.AppendUint64(nil, boot))
	})
	if err != nil {
		return 0, fmt.Errorf("count starts: %w", err)
	}
	return boot, nil
}

// Probe writes something that means nothing, and returns after it is on disk.
func (s *Store) Probe() error {
	return s.db.Update(func(tx *bbolt.Tx) error {
		return tx.Bucket(stored.BucketMeta).Put([]byte("probe"), binary.BigEndian.AppendUint64(nil, rand.Uint64()))
	})
}
