package replica

import (
	"context"
	"errors"
	"sync"
	"time"

	"idlegrid/jobs/await"
)

// minFailurePause follows every failed transfer, because some bytes move before a refusal arrives.
const minFailurePause = 200 * time.Millisecond

// errDeferred means that a transfer was not attempted, and waits for a later round.
var errDeferred = errors.New("the transfer is deferred to a later round of repair")

// Budget limits the average rate of repair. A transfer runs at full speed, and the next one waits until it would have ended at
// the allowed rate.
type Budget struct {
	Rate int64 // bytes a second

	mu     sync.Mutex // guards the fields below
	freeAt time.Time  // when the next transfer may start
	moved  int64
}

// Moved returns the bytes of all successful transfers.
func (b *Budget) Moved() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.moved
}

// spend runs a transfer as soon as the budget allows, or returns errDeferred if that is after the deadline. A failed transfer
// is charged for the time it took and not for its size, so an agent that refuses a large blob does not delay other repairs.
func (b *Budget) spend(ctx context.Context, bytes int64, deadline time.Time, transfer func() error) error {
	reservedUntil, ok := b.await(ctx, bytes, deadline)
	if !ok {
		return errDeferred
	}
	began := time.Now()
	err := transfer()
	b.mu.Lock()
	defer b.mu.Unlock()
	if err == nil {
		b.moved += bytes
	} else if b.freeAt.Equal(reservedUntil) { // No later transfer has started.
		b.freeAt = time.Now().Add(max(minFailurePause, time.Since(began)))
	}
	return err
}

// await is reserve that waits, but not beyond the deadline.
func (b *Budget) await(ctx context.Context, bytes int64, deadline time.Time) (reservedUntil time.Time, ok bool) {
	for ctx.Err() == nil {
		freeAt, ok := b.reserve(bytes)
		if ok || freeAt.After(deadline) {
			return freeAt, ok
		}
		await.Sleep(ctx, time.Until(freeAt))
	}
	return time.Time{}, false
}

// reserve charges the bytes if a transfer may start now. In any case it returns when the next one may start.
func (b *Budget) reserve(bytes int64) (freeAt time.Time, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	if now.Before(b.freeAt) {
		return b.freeAt, false
	}
	b.freeAt = now.Add(time.Duration(float64(bytes) / float64(b.Rate) * float64(time.Second)))
	return b.freeAt, true
}

// wait returns the time until the next transfer may start.
func (b *Budget) wait() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return max(0, time.Until(b.freeAt))
}
