package envcache

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"idlegrid/agent/executor/internal/integrity"
	"idlegrid/jobs"
)

const (
	// rehashInterval is how long unchanged file names, sizes and times are accepted as proof of unchanged content.
	rehashInterval = time.Hour
	// failureRehashInterval is the shortest time between two failed units that each cause the content to be read.
	failureRehashInterval = time.Minute
)

// ErrDamaged is wrapped in the error of Lease.Verify for an environment whose files have changed.
var ErrDamaged = errors.New("the installed packages are damaged and will be installed again")

// verification is what this process knows about the integrity of one entry.
type verification struct {
	damaged atomic.Bool
	budget  integrity.Budget // for the checks after successful units

	mu              sync.Mutex  // held while verifying, so that concurrent users hash an environment only once
	metadata        jobs.Digest // when the content last matched the receipt
	hashedAt        time.Time
	failureHashedAt time.Time // when a failed unit last caused the content to be read
}

func (c *Cache) verificationOf(e entry) *verification {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.verifications[e.dir] == nil {
		c.verifications[e.dir] = new(verification)
	}
	return c.verifications[e.dir]
}

// forget drops the verification of a removed entry.
func (c *Cache) forget(e entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.verifications, e.dir)
}

// Verify checks the environment after a unit has used it for the given time. It always checks after a failed unit, and
// otherwise as often as the units' running time pays for. A damaged environment is retired, so that Acquire builds a new one.
func (l *Lease) Verify(ctx context.Context, ran time.Duration, unitFailed bool) error {
	if v := l.verification; !unitFailed && !v.damaged.Load() && !v.budget.Due(ran) {
		return nil
	}
	intact, err := l.check(ctx, unitFailed)
	if intact {
		return nil
	}
	return errors.Join(ErrDamaged, err)
}

// check reports whether the files match the receipt, and retires the entry if they do not.
func (l *Lease) check(ctx context.Context, unitFailed bool) (intact bool, err error) {
	if l.verification.matches(ctx, l.entry, unitFailed) {
		return true, nil
	}
	if err := context.Cause(ctx); err != nil {
		return false, err
	}
	l.verification.damaged.Store(true)
	return false, l.entry.retire()
}

// isRecent reports whether the content matched the receipt within rehashInterval, and no damage was found since.
func (v *verification) isRecent() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return !v.damaged.Load() && time.Since(v.hashedAt) < rehashInterval
}

// matches compares an entry's files with its receipt. A file that cannot be read counts as damaged.
func (v *verification) matches(ctx context.Context, e entry, unitFailed bool) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.damaged.Load() {
		return false
	}
	if unitFailed && time.Since(v.failureHashedAt) >= failureRehashInterval {
		defer func() { v.failureHashedAt = time.Now() }()
	} else if time.Since(v.hashedAt) < rehashInterval && v.metadataMatches(ctx, e) {
		return true
	}
	v.hashedAt = time.Time{}
	tree, err := scan(ctx, e.files(), withContent)
	if err != nil || tree.content.String() != e.Content {
		return false
	}
	v.metadata, v.hashedAt = tree.metadata, time.Now()
	return true
}

func (v *verification) metadataMatches(ctx context.Context, e entry) bool {
	var tree treeSummary
	err := v.budget.Spend(func() (err error) {
		tree, err = scan(ctx, e.files(), metadataOnly)
		return err
	})
	return err == nil && tree.metadata == v.metadata
}
