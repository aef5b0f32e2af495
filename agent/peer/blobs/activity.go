package blobs

import (
	"context"
	"fmt"
	"time"
)

// activity is a sign of life of a transfer.
type activity uint8

const (
	waiting activity = iota // It waits for other transfers, which end if they stall.
	running                 // It has begun, bytes have moved, or the peer has answered.
)

// waitingEvery is how often a queued transfer reports that it is waiting.
const waitingEvery = time.Second

type observerKey struct{}

// observed returns a context whose transfers report their activity to observe, and to the observers of ctx.
func observed(ctx context.Context, observe func(activity)) context.Context {
	return context.WithValue(ctx, observerKey{}, func(a activity) {
		observe(a)
		report(ctx, a)
	})
}

func report(ctx context.Context, a activity) {
	if observe, ok := ctx.Value(observerKey{}).(func(activity)); ok {
		observe(a)
	}
}

// afterSilence calls f when the transfers that use the returned context have shown no activity for some time. It may call f
// more than once. Call stop after the transfers have ended.
func afterSilence(ctx context.Context, silence time.Duration, f func()) (_ context.Context, stop func()) {
	timer := time.AfterFunc(silence, f)
	return observed(ctx, func(activity) { timer.Reset(silence) }), func() { timer.Stop() }
}

// WithStallTimeout returns a context for work that transfers blobs. It is cancelled when none of its transfers has been active for
// the timeout, so it does not depend on the size of the blobs or the speed of the link. The cause is context.DeadlineExceeded.
func WithStallTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	ctx, stop := afterSilence(ctx, timeout, func() { cancel(fmt.Errorf("no progress for %v: %w", timeout, context.DeadlineExceeded)) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

// awaitTurn waits until it receives from turn, and reports the transfer as waiting meanwhile.
func awaitTurn(ctx context.Context, turn <-chan struct{}) error {
	for {
		select {
		case <-turn:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(waitingEvery):
			report(ctx, waiting)
		}
	}
}
