package executor

import (
	"context"
	"sync/atomic"

	"idlegrid/jobs/await"
)

// slotCounter is a semaphore that may be overdrawn, because a paused unit takes its slots back without waiting.
type slotCounter struct {
	free  atomic.Int64
	turn  chan struct{} // held by the one caller that waits for slots, so that smaller units cannot overtake it
	freed chan struct{}
}

func newSlotCounter(slots int) *slotCounter {
	s := &slotCounter{turn: make(chan struct{}, 1), freed: make(chan struct{}, 1)}
	s.free.Store(int64(slots))
	return s
}

func (s *slotCounter) available() int { return int(s.free.Load()) }

// acquire waits for n slots.
func (s *slotCounter) acquire(ctx context.Context, n int) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	for s.available() < n {
		if !await.Next(ctx, s.freed) {
			return context.Cause(ctx)
		}
	}
	s.overdraw(n)
	return nil
}

// overdraw takes n slots, whether or not they are free.
func (s *slotCounter) overdraw(n int) { s.free.Add(-int64(n)) }

func (s *slotCounter) release(n int) {
	s.free.Add(int64(n))
	await.Wake(s.freed)
}
