package envcache

import (
	"errors"
	"fmt"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
)

// tooLargeError means that an environment exceeds its share of the quota, as opposed to a full disk.
type tooLargeError struct {
	error
	needed int64 // a lower bound, in bytes
}

func (e *tooLargeError) Unwrap() error { return e.error }

// TooLarge returns the error, of kind jobs.Exhausted, of a BuildFunc that needs more than maxBytes. needed is a lower bound. The
// cache evicts nothing for an environment that would not fit even then.
func TooLarge(needed int64, message string) error {
	return &tooLargeError{error: jobs.Errorf(jobs.Exhausted, "%s", message), needed: needed}
}

func quotaError(needed, room int64) error {
	return TooLarge(needed, fmt.Sprintf("the environment needs more than the %d MiB left of the disk quota", max(0, room)>>20))
}

// neededBytes returns the largest size that the failed builds of an environment have shown, or 0. Install scripts do not declare
// what they write, so without this memory each attempt would evict all other environments again.
func (c *Cache) neededBytes(e entry, buildErr error) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if tooLarge, ok := errors.AsType[*tooLargeError](buildErr); ok {
		c.needed[e.Key] = max(c.needed[e.Key], tooLarge.needed)
	}
	return c.needed[e.Key]
}

// evictFor evicts at least one idle environment, and as many as leave needed bytes within limit. It evicts none if that is
// impossible. It returns the bytes that it has freed. The caller holds the write lock.
func (c *Cache) evictFor(needed, limit int64) (freed int64, err error) {
	entries, err := c.entries()
	if err != nil {
		return 0, err
	}
	var inUse []entry
	for _, e := range entries {
		if idle, err := e.isIdle(); err != nil {
			return 0, err
		} else if !idle {
			inUse = append(inUse, e)
		}
	}
	if needed > limit-c.usedBytes(inUse, "") {
		return 0, nil
	}
	return c.evictDownTo(min(limit-needed, c.usedBytes(entries, "")-1))
}

func (e entry) isIdle() (bool, error) {
	lock := e.useLock()
	locked, err := lock.TryLock()
	if err != nil {
		return true, durable.IgnoreMissing(err)
	}
	return locked, lock.Close()
}
