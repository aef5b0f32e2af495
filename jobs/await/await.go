// Package await has the steps with which goroutines wait and are woken.
package await

import (
	"context"
	"sync"
	"time"
)

// Next receives one value from a channel, such as a ticker's. It returns false if ctx ends first.
func Next[T any](ctx context.Context, c <-chan T) bool {
	select {
	case <-ctx.Done():
		return false
	case <-c:
		return true
	}
}

// Sleep waits for a duration. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool { return Next(ctx, time.After(d)) }

// Wake puts a token into a buffered channel, unless a wake-up is already pending. It never blocks.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Each calls do with each index below n, at most limit at a time, and waits for all calls.
func Each(n, limit int, do func(i int)) {
	var calls sync.WaitGroup
	running := make(chan struct{}, limit)
	for i := range n {
		running <- struct{}{}
		calls.Go(func() {
			do(i)
			<-running
		})
	}
	calls.Wait()
}

// Call runs a step that cannot be stopped, such as reading a terminal or a large file, and returns early when ctx ends. The step is
// then still running, so the caller must not use what it writes.
func Call(ctx context.Context, step func() error) error {
	done := make(chan error, 1)
	go func() { done <- step() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
