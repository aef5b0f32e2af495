package stored

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer/records/internal/dbfile"
	"idlegrid/jobs"
)

// ErrRead is wrapped by every error of View.
var ErrRead = errors.New("cannot read the stored records")

// Tx reads and writes records in a transaction.
type Tx struct {
	DB               *dbfile.DB
	Bolt             *bbolt.Tx
	Records, Tallies *bbolt.Bucket
}

// NewTx wraps a transaction of db.
func NewTx(db *dbfile.DB, tx *bbolt.Tx) *Tx {
	return &Tx{DB: db, Bolt: tx, Records: tx.Bucket(BucketRecords), Tallies: tx.Bucket(BucketTallies)}
}

// View returns the result of a read transaction, or the zero value and an error. A missing record must be a result, not an error.
func View[T any](db *dbfile.DB, read func(*Tx) (T, error)) (result T, err error) {
	err = db.View(func(tx *bbolt.Tx) (err error) {
		result, err = read(NewTx(db, tx))
		return err
	})
	if err != nil {
		var none T
		return none, fmt.Errorf("%w: %w", ErrRead, err)
	}
	return result, nil
}

// Read is Tx.Get in a transaction of its own.
func Read(db *dbfile.DB, k Key) (*Record, error) {
	return View(db, func(t *Tx) (*Record, error) { return t.Get(k) })
}

// Get returns a record or a tally, or nil if there is none.
func (t *Tx) Get(k Key) (*Record, error) {
	if k.Kind() == KindTally {
		return t.getTally(k.Job())
	}
	value := t.Records.Get(k[:])
	if value == nil {
		return nil, t.checkNeighbours(k)
	}
	return t.decode(k.ID(), value)
}

func (t *Tx) getTally(job jobs.JobID) (*Record, error) {
	value := t.Tallies.Get(job[:])
	if value == nil {
		return nil, nil
	}
	if err := t.DB.CountMapped(t.Bolt, dbfile.LookupBytes); err != nil {
		return nil, err
	}
	var id jobs.Digest
	n := copy(id[:], value)
	return t.decode(id, value[n:])
}

// decode checks a value against its ID.
func (t *Tx) decode(id jobs.Digest, value []byte) (*Record, error) {
	r, err := Decode(value)
	if err == nil && r.Envelope.ID() != id {
		err = fmt.Errorf("record %s has changed", id)
	}
	if err != nil {
		return nil, t.DB.MarkDamaged(err)
	}
	return &r, t.DB.CountMapped(t.Bolt, len(value))
}

// ParseKey checks a key of BucketRecords.
func (t *Tx) ParseKey(k []byte) (Key, error) {
	if len(k) != len(Key{}) {
		return Key{}, t.DB.MarkDamaged(fmt.Errorf("a record's key has %d bytes", len(k)))
	}
	return Key(k), nil
}

func (t *Tx) entry(k, value []byte) (Entry, error) {
	key, err := t.ParseKey(k)
	if err != nil {
		return Entry{}, err
	}
	r, err := t.decode(key.ID(), value)
	if err != nil {
		return Entry{}, err
	}
	return Entry{key, *r}, nil
}

// checkNeighbours tells a record that was deleted from one whose key was overwritten: the search for it then ends beside a
// damaged entry.
func (t *Tx) checkNeighbours(k Key) error {
	c := t.Records.Cursor()
	seek := func() ([]byte, []byte) { return c.Seek(k[:]) }
	for _, move := range []func() ([]byte, []byte){seek, c.Prev} {
		if near, value := move(); near != nil {
			if _, err := t.entry(near, value); err != nil {
				return err
			}
		}
	}
	return nil
}

// Each visits the records whose keys have a prefix, in the order of their keys.
func (t *Tx) Each(prefix []byte, visit func(Entry) error) error {
	for k, value := range WithPrefix(t.Records, prefix) {
		e, err := t.entry(k, value)
		if err != nil {
			return err
		}
		if err := visit(e); err != nil {
			return err
		}
	}
	return nil
}

// IsArchived reports whether a job has a tally.
func (t *Tx) IsArchived(job jobs.JobID) bool { return t.Tallies.Get(job[:]) != nil }

// UnarchivedJobs returns the jobs that have records, but no tally.
func (t *Tx) UnarchivedJobs() (list []jobs.JobID, err error) {
	var previous []byte
	err = t.Records.ForEach(func(k, value []byte) error {
		key, err := t.ParseKey(k)
		if err != nil {
			return err
		}
		var tally []byte
		if job := k[:len(jobs.JobID{})]; !bytes.Equal(job, previous) {
			if previous, tally = job, t.Tallies.Get(job); tally == nil {
				list = append(list, key.Job())
			}
		}
		return t.DB.CountMapped(t.Bolt, len(value)+len(tally))
	})
	return list, err
}

// Put writes a record or a tally.
func (t *Tx) Put(k Key, r Record) error {
	value, err := proto.Marshal(r.ToProto())
	if err != nil {
		return err
	}
	if k.Kind() == KindTally {
		job, id := k.Job(), r.Envelope.ID()
		err = t.Tallies.Put(job[:], slices.Concat(id[:], value))
	} else {
		err = t.Records.Put(k[:], value)
	}
	return cmp.Or(err, t.DB.CountMapped(t.Bolt, len(value)))
}
