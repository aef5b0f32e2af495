package power

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestKeeperRetriesAndReleases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls, held atomic.Int32
		k := NewKeeper(func(context.Context) (func() error, error) {
			if calls.Add(1) == 1 {
				return nil, errors.New("denied")
			}
			held.Add(1)
			return func() error { held.Add(-1); return nil }, nil
		}, slog.New(slog.DiscardHandler))
		on, off := func() { k.Set(true) }, func() { k.Set(false) }
		for i, step := range []struct {
			do   func()
			held int32
		}{{off, 0}, {on, 0}, {func() { time.Sleep(retryAfter) }, 1}, {on, 1}, {off, 0}, {on, 1}, {k.Close, 0}} {
			step.do()
			synctest.Wait()
			if got := held.Load(); got != step.held {
				t.Errorf("step %d: %d locks held, want %d", i, got, step.held)
			}
		}
	})
}
