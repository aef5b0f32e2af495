package dbfile

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"runtime/debug"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"idlegrid/jobs"
)

// View runs a transaction that reads. Writes that make the file grow wait for it, so it should be short. It must not wait for a lock
// or start another transaction.
func (d *DB) View(read func(*bbolt.Tx) error) error {
	if d.BeforeView != nil {
		if err := d.BeforeView(); err != nil {
			return err
		}
	}
	return d.transact(d.bolt.View, read)
}

// Update runs a transaction that writes.
func (d *DB) Update(change func(*bbolt.Tx) error) error {
	d.writer <- struct{}{}
	defer func() { <-d.writer }()
	return d.write(change)
}

// AfterCommit registers a function that runs if the current write transaction commits, before the next one begins. State in memory
// then changes in the same order as the file. Only the transaction's function may call AfterCommit. f may read, but not write.
//
// A panic in f ends the process, because only a restart can bring its memory up to date with the file.
func (d *DB) AfterCommit(f func()) { d.afterCommit = append(d.afterCommit, f) }

// write is Update for a caller that holds the writer's token.
func (d *DB) write(change func(*bbolt.Tx) error) error {
	defer func() { d.afterCommit = nil }()
	if err := d.transact(d.bolt.Update, change); err != nil {
		return err
	}
	for _, f := range d.afterCommit {
		if p := catchPanic(f); p != nil {
			go panic(fmt.Sprintf("%v\n%s", d.reportBug(p), p.stack)) // A server would recover a panic in the caller's goroutine.
			select {}
		}
	}
	return nil
}

// boltTransaction is bbolt's View or Update.
type boltTransaction func(func(*bbolt.Tx) error) error

// transact runs a caller's function in a transaction. If it panics, a check of the file tells damage from a bug.
func (d *DB) transact(transaction boltTransaction, f func(*bbolt.Tx) error) error {
	var p *caughtPanic
	err := d.run(transaction, func(tx *bbolt.Tx) (err error) {
		if p = catchPanic(func() { err = f(tx) }); p != nil {
			return errors.New("roll back")
		}
		return err
	})
	if p == nil {
		return err
	}
	if err = d.run(d.bolt.View, d.checkAfterPanic); errors.Is(err, ErrDamaged) {
		return err
	}
	return errors.Join(d.reportBug(p), err)
}

// run runs f after the checks that are cheap enough for every transaction.
func (d *DB) run(transaction boltTransaction, f func(*bbolt.Tx) error) error {
	err := d.callBolt(func() error {
		if err := d.checkFile(); err != nil {
			return err
		}
		return transaction(func(tx *bbolt.Tx) error {
			if err := tx.ForEach(checkBucketHeader); err != nil {
				return d.MarkDamaged(err)
			}
			return f(tx)
		})
	})
	if errors.Is(err, bolterrors.ErrDatabaseNotOpen) {
		return fmt.Errorf("%w: %w", fs.ErrClosed, err)
	}
	return err
}

// callBolt calls bbolt, and takes a panic for damage. bbolt may hold a lock then, so that any later call would block for ever.
func (d *DB) callBolt(call func() error) (err error) {
	if err := d.Damage(); err != nil {
		return err
	}
	if p := catchPanic(func() { err = call() }); p != nil {
		d.panicked.Store(true)
		return d.MarkDamaged(fmt.Errorf("%v", p.value))
	}
	return err
}

type caughtPanic struct {
	value any
	stack string
}

// catchPanic calls f, and returns its panic or nil. A fault in the mapped file counts as a panic.
func catchPanic(f func()) (p *caughtPanic) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if value := recover(); value != nil {
			p = &caughtPanic{value, string(debug.Stack())}
		}
	}()
	f()
	return nil
}

func (d *DB) reportBug(p *caughtPanic) error {
	d.o.Log.Error("a transaction panicked; the file is not set aside", "file", d.o.Path, "panic", p.value, "stack", p.stack)
	return jobs.WithHint(jobs.Errorf(jobs.Internal, "panic in a transaction on %s: %v", filepath.Base(d.o.Path), p.value),
		"this is a bug in idlegrid; please report it with the stack from the log")
}
