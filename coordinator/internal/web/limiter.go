package web

import (
	"context"
	"sync"
	"time"

	"idlegrid/jobs"
)

const (
	// maxReads bounds the concurrent requests for units, and maxExports the concurrent downloads of whole jobs. Both take
	// memory and temporary files. The limits per user keep slow downloads from blocking other users.
	maxReads          = 16
	maxReadsPerUser   = 6
	maxExports        = 4
	maxExportsPerUser = 2
	// queueTimeout is how long a request waits for its turn.
	queueTimeout = 30 * time.Second
)

// limiter bounds concurrent requests, in total and per user.
type limiter struct {
	total, perUser int

	mu       sync.Mutex // guards everything below
	running  int
	byUser   map[jobs.KeyID]int
	released chan struct{} // closed and replaced whenever a request ends
}

func newLimiter(total, perUser int) *limiter {
	return &limiter{total: total, perUser: perUser, byUser: map[jobs.KeyID]int{}, released: make(chan struct{})}
}

// run calls serve as soon as the limits allow it.
func (l *limiter) run(ctx context.Context, user jobs.KeyID, serve func() error) error {
	for timeout := time.After(queueTimeout); ; {
		ok, released := l.acquire(user)
		if ok {
			defer l.release(user)
			return serve()
		}
		select {
		case <-released:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-timeout:
			return jobs.WithHint(jobs.Errorf(jobs.Exhausted, "too many downloads are running"), "Try again when one has finished, or use gridctl results.")
		}
	}
}

func (l *limiter) acquire(user jobs.KeyID) (ok bool, released <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.running >= l.total || l.byUser[user] >= l.perUser {
		return false, l.released
	}
	l.running++
	l.byUser[user]++
	return true, nil
}

func (l *limiter) release(user jobs.KeyID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running--
	if l.byUser[user]--; l.byUser[user] == 0 {
		delete(l.byUser, user)
	}
	close(l.released)
	l.released = make(chan struct{})
}
