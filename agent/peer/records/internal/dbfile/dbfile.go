// Package dbfile is a bbolt file with shared commits, whose damage is reported as an error. It knows nothing about records.
//
// A damaged file is replaced by an empty one, so only evidence in the file counts as damage:
//
//   - a wrong size, checksum or order of keys, or a sector that the disk cannot read;
//   - a panic while only bbolt's code runs, which is how bbolt reports an inconsistent page;
//   - an entry that the caller finds changed, and reports with DB.MarkDamaged.
//
// Any other error fails one transaction. A panic in a transaction's function can have either cause, so the whole file is checked
// after it. If the file is sound, the panic is logged with its stack and the file stays in use.
package dbfile

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
	"idlegrid/jobs/boltheader"
)

// Options configure a DB.
type Options struct {
	Path    string
	Buckets [][]byte // created if they are missing
	NoSync  bool     // commits need not survive a crash
	Log     *slog.Logger
}

// DB is an open file. After the first sign of damage, every transaction fails without calling bbolt.
type DB struct {
	// BeforeView lets a test delay or fail read transactions. It is nil otherwise.
	BeforeView func() error

	o        Options
	bolt     *bbolt.DB
	file     *os.File // bbolt's own
	pageSize int64
	size     atomic.Int64  // of the file when it was last checked
	mapped   atomic.Int64  // see CountMapped
	panicked atomic.Bool   // bbolt may still hold a lock
	broken   chan struct{} // closed when damage is set

	writer      chan struct{} // holds a token during a write, so that other writers wait here and not inside bbolt
	afterCommit []func()      // guarded by that token

	mu     sync.Mutex // guards everything below
	damage error
	batch  *batch // that writers can still join
	budget commitBudget
}

// Open opens or creates a file, and verifies it. Its lock keeps a second program out of the state folder.
func Open(o Options) (*DB, error) {
	d := &DB{o: o, writer: make(chan struct{}, 1), broken: make(chan struct{})}
	err := d.callBolt(d.open)
	if err == nil {
		err = d.run(d.bolt.View, d.checkAtOpen)
	}
	if err == nil {
		if err = errors.Join(d.Update(d.createBuckets), syncName(o.Path)); err != nil {
			err = fmt.Errorf("prepare records %s: %w", o.Path, err)
		}
	}
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

func (d *DB) open() (err error) {
	_, statErr := os.Stat(d.o.Path)
	d.bolt, err = bbolt.Open(d.o.Path, 0o600, &bbolt.Options{
		Timeout: time.Second, FreelistType: bbolt.FreelistMapType, NoSync: d.o.NoSync,
		OpenFile: func(name string, flag int, mode os.FileMode) (*os.File, error) {
			file, err := os.OpenFile(name, flag, mode)
			if d.file == nil { // bbolt also calls this to copy the database
				d.file = file
			}
			return file, err
		},
	})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return jobs.WithHint(jobs.Errorf(jobs.Exists, "%s is in use by another process", d.o.Path),
			"each agent and coordinator needs a state folder of its own; stop the other one or name another with --state")
	case boltheader.IsDamaged(err):
		return d.MarkDamaged(err)
	case err != nil:
		if errors.Is(statErr, fs.ErrNotExist) {
			_ = os.Remove(d.o.Path) // a full disk took a part of it, which no later start could read
		}
		return jobs.WithHint(fmt.Errorf("open records: %w", err), "the state folder must be one that this user may write to")
	}
	d.pageSize = int64(d.bolt.Info().PageSize)
	return nil
}

func (d *DB) createBuckets(tx *bbolt.Tx) error {
	for _, name := range d.o.Buckets {
		if _, err := tx.CreateBucketIfNotExists(name); err != nil {
			return err
		}
	}
	return nil
}

// syncName makes the name of a file last. bbolt syncs only what is in its file.
func syncName(path string) error {
	dir, err := os.OpenRoot(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(durable.SyncFolder(dir, "."), dir.Close())
}

// Bolt returns bbolt's handle, whose transactions panic or block if the file is damaged.
func (d *DB) Bolt() *bbolt.DB { return d.bolt }

// Close closes the file. After a panic in bbolt, the file stays mapped until the process ends.
func (d *DB) Close() error {
	d.writer <- struct{}{}
	defer func() { <-d.writer }()
	switch {
	case d.panicked.Load():
		return d.file.Close()
	case d.bolt != nil:
		return d.bolt.Close()
	}
	return nil
}

// Hold keeps every process from opening the bbolt file at path until release is called, unless one has it open
// already. Without a file, and with a damaged one, there is nothing to hold.
func Hold(path string) (release func() error, inUse bool, err error) {
	nothing := func() error { return nil }
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Millisecond})
	switch {
	case err == nil:
		return db.Close, false, nil
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, true, nil
	case errors.Is(err, fs.ErrNotExist), boltheader.IsDamaged(err):
		return nothing, false, nil // no file, or one that is damaged, which the lock did not keep from being read
	case isEmpty(path):
		return nothing, false, nil // made, and killed at once: bbolt, which has the lock here, would write its first pages
	}
	return nil, false, fmt.Errorf("open records %s: %w", path, err)
}

func isEmpty(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Size() == 0
}
