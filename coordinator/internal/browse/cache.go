package browse

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/await"
)

// cache shares values that own temporary files. A value is closed when it has been evicted and its last user has returned.
type cache[K comparable, V io.Closer] struct {
	life     time.Duration
	capacity int
	log      *slog.Logger
	unclosed sync.WaitGroup // counts entries

	mu      sync.Mutex // guards everything below, and the entries' references
	entries map[K]*entry[V]
	closed  bool
}

type entry[V any] struct {
	created    time.Time
	references int           // one for each user, and one while the entry is in the cache
	ready      chan struct{} // closed when value and valid are set
	value      V
	valid      bool
}

func newCache[K comparable, V io.Closer](life time.Duration, capacity int, log *slog.Logger) *cache[K, V] {
	return &cache[K, V]{life: life, capacity: capacity, log: log, entries: map[K]*entry[V]{}}
}

// with calls use with the value for key. Of concurrent callers only one calls open. Its failure is not shared, because it may
// come from that caller's context.
func (c *cache[K, V]) with(ctx context.Context, key K, open func() (V, error), use func(V) error) error {
	e, isNew, err := c.acquire(key)
	if err != nil {
		return err
	}
	defer c.release(e)
	if isNew {
		if err := c.fill(key, e, open); err != nil {
			return err
		}
		return use(e.value)
	}
	if !await.Next(ctx, e.ready) {
		return context.Cause(ctx)
	}
	if !e.valid {
		return c.with(ctx, key, open, use)
	}
	return use(e.value)
}

func (c *cache[K, V]) acquire(key K) (e *entry[V], isNew bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, false, jobs.Errorf(jobs.Unavailable, "the coordinator is shutting down")
	}
	if e = c.entries[key]; e != nil {
		e.references++
		return e, false, nil
	}
	e = &entry[V]{created: time.Now(), references: 2, ready: make(chan struct{})}
	c.entries[key] = e
	c.unclosed.Add(1)
	return e, true, nil
}

func (c *cache[K, V]) fill(key K, e *entry[V], open func() (V, error)) (err error) {
	defer func() { // also after a panic, which net/http survives
		if !e.valid {
			c.evict(key, e)
		}
		close(e.ready)
	}()
	if e.value, err = open(); err != nil {
		return err
	}
	e.valid = true
	time.AfterFunc(c.life, func() { c.evict(key, e) })
	c.shrink(c.capacity)
	return nil
}

// shrink evicts the oldest entries until at most size are left.
func (c *cache[K, V]) shrink(size int) {
	for {
		var oldestKey K
		var oldest *entry[V]
		c.mu.Lock()
		excess := len(c.entries) > size
		for key, e := range c.entries {
			if oldest == nil || e.created.Before(oldest.created) {
				oldestKey, oldest = key, e
			}
		}
		c.mu.Unlock()
		if !excess {
			return
		}
		c.evict(oldestKey, oldest)
	}
}

// drop makes the next call of with open a new value for key.
func (c *cache[K, V]) drop(key K) {
	c.mu.Lock()
	e := c.entries[key]
	c.mu.Unlock()
	if e != nil {
		c.evict(key, e)
	}
}

// evict removes an entry, unless that has already happened.
func (c *cache[K, V]) evict(key K, e *entry[V]) {
	c.mu.Lock()
	present := c.entries[key] == e
	if present {
		delete(c.entries, key)
	}
	c.mu.Unlock()
	if present {
		c.release(e)
	}
}

func (c *cache[K, V]) release(e *entry[V]) {
	c.mu.Lock()
	e.references--
	last := e.references == 0
	c.mu.Unlock()
	if !last {
		return
	}
	defer c.unclosed.Done()
	if !e.valid {
		return
	}
	if err := e.value.Close(); err != nil {
		c.log.Warn("cannot delete a temporary copy of results", "err", err)
	}
	e.value = *new(V) // The expiry timer may still refer to the entry.
}

// close refuses new users, and waits until all values are closed.
func (c *cache[K, V]) close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.shrink(0)
	c.unclosed.Wait()
}
