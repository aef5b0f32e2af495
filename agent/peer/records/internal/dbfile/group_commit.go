package dbfile

import (
	"sync"
	"time"

	"go.etcd.io/bbolt"
)

const (
	// batchDelay lets concurrent writers share one fsync.
	batchDelay = time.Millisecond
	// Under load, grouped changes share one commit per commitInterval. A quiet file saves up to commitBurst more commits.
	commitBurst    = 10
	commitInterval = time.Second / 6
)

// commitBudget is a token bucket of commits. Each token that is left halves the pause after a commit. Without such pauses, the
// reports of a short job would use up all tokens within milliseconds, and the last ones would wait for a whole interval.
type commitBudget struct {
	emptyAt time.Time // the bucket has a token for each commitInterval since then
	next    time.Time // when the pause ends
}

// spend counts a commit. An urgent one cannot overdraw the bucket.
func (b *commitBudget) spend(now time.Time) {
	saved := max(0, min(now.Sub(b.emptyAt)-commitInterval, commitBurst*commitInterval))
	b.emptyAt, b.next = now.Add(-saved), now.Add(commitInterval>>(saved/commitInterval))
}

// batch is the changes that share a transaction.
type batch struct {
	changes []func(*bbolt.Tx) error
	hurry   func() // closes urgent, once
	urgent  chan struct{}
	done    chan struct{} // closed when err is set
	err     error
}

// Batch is Update in a transaction shared with concurrent callers, who succeed or fail together. bbolt's own Batch commits
// in a timer's goroutine, where a panic cannot be recovered.
func (d *DB) Batch(change func(*bbolt.Tx) error) error { return d.join(change, true) }

// Grouped is Batch for a change that may wait up to commitInterval.
func (d *DB) Grouped(change func(*bbolt.Tx) error) error { return d.join(change, false) }

func (d *DB) join(change func(*bbolt.Tx) error, isUrgent bool) error {
	d.mu.Lock()
	first := d.batch == nil
	if first {
		urgent := make(chan struct{})
		d.batch = &batch{urgent: urgent, hurry: sync.OnceFunc(func() { close(urgent) }), done: make(chan struct{})}
	}
	b, due := d.batch, d.budget.next
	b.changes = append(b.changes, change)
	d.mu.Unlock()
	if isUrgent {
		b.hurry()
	}
	if first {
		b.collect(due)
		d.commit(b)
	}
	<-b.done
	return b.err
}

// collect waits for more changes until the batch is due or urgent.
func (b *batch) collect(due time.Time) {
	time.Sleep(batchDelay)
	select {
	case <-b.urgent:
	case <-time.After(time.Until(due)):
	}
}

func (d *DB) commit(b *batch) {
	defer close(b.done)
	d.writer <- struct{}{}
	defer func() { <-d.writer }()
	d.mu.Lock()
	d.batch = nil
	d.budget.spend(time.Now())
	d.mu.Unlock()
	b.err = d.write(func(tx *bbolt.Tx) error {
		for _, change := range b.changes {
			if err := change(tx); err != nil {
				return err
			}
		}
		return nil
	})
}
