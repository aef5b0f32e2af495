package await

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleepEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		start := time.Now()
		if !Sleep(ctx, time.Second) || time.Since(start) != time.Second {
			t.Errorf("a sleep of a second has failed, or took %s", time.Since(start))
		}
		if Sleep(ctx, time.Hour) || time.Since(start) != time.Minute {
			t.Errorf("a sleep past the deadline has succeeded, or ended after %s", time.Since(start))
		}
	})
}

func TestWakeKeepsOneToken(t *testing.T) {
	c := make(chan struct{}, 1)
	Wake(c)
	Wake(c)
	if len(c) != 1 {
		t.Errorf("got %d tokens, want 1", len(c))
	}
}

func TestEachKeepsToItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, ended := time.Now(), make([]time.Duration, 5)
		Each(len(ended), 2, func(i int) {
			time.Sleep(time.Second)
			ended[i] = time.Since(start) / time.Second
		})
		if !slices.Equal(ended, []time.Duration{1, 1, 2, 2, 3}) {
			t.Errorf("the calls ended after %d seconds", ended)
		}
	})
}

func TestCallReturnsWhenItsContextEnds(t *testing.T) {
	failed := errors.New("the step has failed")
	if err := Call(t.Context(), func() error { return failed }); !errors.Is(err, failed) {
		t.Errorf("got %v, want the step's error", err)
	}
	interrupted, blocked := errors.New("interrupted"), make(chan struct{})
	defer close(blocked)
	ctx, cancel := context.WithCancelCause(t.Context())
	err := Call(ctx, func() error {
		cancel(interrupted)
		<-blocked
		return nil
	})
	if !errors.Is(err, interrupted) {
		t.Errorf("got %v, want the cause of the context", err)
	}
}
