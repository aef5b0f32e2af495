// Package archive keeps the jobs that have ended and have a tally. Their records stay where they were written, and this package
// indexes them in the same file, so that no job needs memory. It does not verify signatures.
//
// A job is live until it has expired on every clock that is right within ledger.Skew. Unless a method says otherwise, it sees only
// live jobs. A missing job or record is a zero value without an error, and an error comes with no partial result.
//
// Methods that read start short transactions of their own, and hold no lock during them. Methods that write take the caller's
// transaction, so that the indexes change together with the records.
package archive

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"

	"idlegrid/agent/peer/records/internal/dbfile"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
)

// jobsPerRead bounds the jobs that one transaction reads, because a write that makes the file grow waits for it.
const jobsPerRead = 100

// Archive is the archived jobs in one file.
type Archive struct {
	db    *dbfile.DB
	self  jobs.AgentID
	now   func() time.Time
	used  atomic.Bool // the file has, or has had, a tally
	hours hourCache
}

// Open returns the archive of the peer self. The clock decides which jobs are live.
func Open(db *dbfile.DB, self jobs.AgentID, now func() time.Time) (*Archive, error) {
	used, err := stored.View(db, func(t *stored.Tx) (bool, error) { return hasTallies(t), nil })
	if err != nil {
		return nil, err
	}
	a := &Archive{db: db, self: self, now: now}
	a.used.Store(used)
	return a, nil
}

// tx is a transaction on the archive. It remembers its first error, which discards the result of a read and fails a write.
type tx struct {
	*stored.Tx
	archive *Archive
	index   *bbolt.Bucket
	now     time.Time
	err     error
}

func (a *Archive) within(file *stored.Tx, use func(*tx)) error {
	t := &tx{Tx: file, archive: a, index: file.Bolt.Bucket(stored.BucketIndex), now: a.now()}
	use(t)
	return t.err
}

// read returns the result of a lookup. In an archive that was never used, such as a client's, that is the zero value.
func read[T any](a *Archive, lookUp func(*tx) T) (result T, err error) {
	if !a.used.Load() {
		return result, nil
	}
	return stored.View(a.db, func(file *stored.Tx) (T, error) {
		err := a.within(file, func(t *tx) { result = lookUp(t) })
		return result, err
	})
}

// readEach joins the results of one lookup for each item.
func readEach[Item, T any](a *Archive, items []Item, lookUp func(*tx, Item) []T) (all []T, err error) {
	for part := range slices.Chunk(items, jobsPerRead) {
		all, err = read(a, func(t *tx) []T {
			for _, item := range part {
				all = append(all, lookUp(t, item)...)
			}
			return all
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// check remembers an error, and reports whether there has been none.
func (t *tx) check(err error) bool {
	t.err = cmp.Or(t.err, err)
	return t.err == nil
}

func (t *tx) countMapped(bytes int) { t.check(t.DB.CountMapped(t.Bolt, bytes)) }

// get returns a record, or nil.
func (t *tx) get(k stored.Key) *stored.Record {
	if r, err := t.Get(k); t.check(err) {
		return r
	}
	return nil
}

// decoded returns the payload of a record, or nil.
func decoded[T any](t *tx, k stored.Key, decode func([]byte) (*T, error)) *T {
	r := t.get(k)
	if r == nil {
		return nil
	}
	payload, err := decode(r.Envelope.Payload)
	if err != nil {
		t.check(stored.Undecodable(k, err))
		return nil
	}
	return payload
}
