package worker

import (
	"context"
	"slices"
	"time"
)

const suspendPoll = 20 * time.Millisecond

// SaveCheckpoints asks long units for a checkpoint before the machine sleeps, and waits until their holders have them.
func (w *Worker) SaveCheckpoints(ctx context.Context, timeout time.Duration) error {
	var pending pendingCheckpoints
	if err := w.call(ctx, func(time.Time) { pending = w.requestCheckpoints() }); err != nil {
		return err
	}
	return w.await(ctx, timeout, func(time.Time) bool { return w.checkpointsSaved(pending) })
}

// Settle waits until the finished units are reported, and the stewards know of all released leases. The current allotment
// must release all leases. Whatever is left is sent after the machine has resumed.
func (w *Worker) Settle(ctx context.Context, timeout time.Duration) error {
	return w.await(ctx, timeout, func(now time.Time) bool {
		w.outbox.FlushNow()
		unsettled := func(s *shard) bool { return s.leases.Held() > 0 || s.link.Changed() }
		return w.outbox.Backlog() == 0 && w.outbox.Undelivered() == 0 && !slices.ContainsFunc(w.busyShards(now), unsettled)
	})
}

// await polls a condition in the worker's goroutine, until it holds or the timeout has passed.
func (w *Worker) await(ctx context.Context, timeout time.Duration, condition func(time.Time) bool) error {
	for deadline := time.Now().Add(timeout); ; time.Sleep(suspendPoll) {
		done := false
		if err := w.call(ctx, func(now time.Time) { done = condition(now) }); err != nil || done || !time.Now().Before(deadline) {
			return err
		}
	}
}
