package browse

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// values counts the values of a cache. It is also each of them.
type values struct{ opened, closed atomic.Int32 }

func (v *values) Close() error { v.closed.Add(1); return nil }

func TestCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, v := newCache[string, *values](time.Minute, 2, slog.New(slog.DiscardHandler)), &values{}
		open := func() (*values, error) { time.Sleep(time.Second); v.opened.Add(1); return v, nil }
		use := func(key string, d time.Duration) {
			if err := c.with(t.Context(), key, open, func(*values) error { time.Sleep(d); return nil }); err != nil {
				t.Error(err)
			}
		}
		expect := func(when string, opened, closed int32) {
			t.Helper()
			synctest.Wait()
			if v.opened.Load() != opened || v.closed.Load() != closed {
				t.Errorf("%s: %d opened and %d closed, want %d and %d", when, v.opened.Load(), v.closed.Load(), opened, closed)
			}
		}

		go use("long", time.Hour)
		use("long", 0)
		expect("two concurrent users", 1, 0)
		use("a", 0)
		use("b", 0)
		expect("evicted while in use", 3, 0)
		use("c", 0)
		expect("over capacity", 4, 1)
		time.Sleep(time.Minute)
		expect("expired", 4, 3)

		fail := func() (*values, error) { time.Sleep(time.Second); return nil, errors.New("cancelled") }
		go c.with(t.Context(), "d", fail, nil)
		synctest.Wait()
		use("d", 0)
		expect("after another caller's failure", 5, 3)

		c.close()
		expect("closed", 5, 5)
		if c.with(t.Context(), "e", open, nil) == nil {
			t.Error("a closed cache accepted a user")
		}
	})
}
