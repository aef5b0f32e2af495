package envcache

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"os"
	"sync"
	"time"

	"idlegrid/agent/executor/internal/sandbox"
	"idlegrid/jobs"
)

// sizePollInterval is how often a running build is measured, since install scripts can write any amount.
const sizePollInterval = 2 * time.Second

// BuildFunc installs an environment into the empty folder dir, using at most maxBytes (0 means no limit). If it returns
// an error of kind jobs.Exhausted, the cache evicts an idle environment and calls it again. It must stop when ctx is
// cancelled, and leave no process behind that can write to dir.
type BuildFunc func(ctx context.Context, dir string, maxBytes int64) error

func (c *Cache) limit() int64 {
	if c.quota == nil {
		return math.MaxInt64
	}
	return max(0, c.quota())
}

// evictDownTo removes unusable entries, and idle ones while the cache exceeds target. It returns the bytes that remain.
// The caller holds the write lock.
func (c *Cache) evictDownTo(target int64) (int64, error) {
	entries, err := c.entries()
	if err != nil {
		return 0, err
	}
	used := totalBytes(entries)
	for _, e := range entries {
		if e.usable && used <= target {
			break
		}
		if removed, err := e.removeIfIdle(); err != nil {
			return 0, err
		} else if removed {
			used -= e.Bytes
		}
	}
	return used, nil
}

func (c *Cache) buildWithEviction(ctx context.Context, key jobs.Digest, build BuildFunc) (*Lease, error) {
	limit := c.limit()
	used, err := c.evictDownTo(limit)
	for err == nil {
		lease, buildErr := c.buildEntry(ctx, key, build, limit-used)
		if jobs.KindOf(buildErr) != jobs.Exhausted {
			return lease, buildErr
		}
		before := used
		if used, err = c.evictDownTo(used - 1); err == nil && used == before {
			return nil, buildErr
		}
	}
	return nil, err
}

func quotaError(room int64) error {
	return jobs.Errorf(jobs.Exhausted, "the environment needs more than the %d MiB left of the disk quota", max(0, room)>>20)
}

func (c *Cache) buildEntry(ctx context.Context, key jobs.Digest, build BuildFunc, room int64) (lease *Lease, err error) {
	if room <= 0 {
		return nil, quotaError(room)
	}
	var e entry
	if e.dir, err = os.MkdirTemp(c.dir, entryPrefix+key.String()[:12]+"-"); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, sandbox.RemoveTree(e.dir))
		}
		c.building.Store(0)
	}()
	if err := errors.Join(os.Mkdir(e.files(), 0o750), os.WriteFile(e.path(useLockFile), nil, 0o600)); err != nil {
		return nil, err
	}
	if err := c.buildWithin(ctx, e.files(), build, room); err != nil {
		return nil, err
	}
	tree, err := scan(ctx, e.files(), withContent)
	if err != nil {
		return nil, err
	}
	v := c.verificationOf(e) // not shared until the receipt is written
	v.metadata, v.hashedAt = tree.metadata, time.Now()
	e.receipt = receipt{Key: key.String(), Content: tree.content.String(), Bytes: tree.bytes}
	text, err := json.Marshal(e.receipt)
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(e.path(receiptFile), text, 0o600); err != nil {
		return nil, err
	}
	return c.lease(e)
}

// buildWithin runs build, and cancels it if dir grows beyond room.
func (c *Cache) buildWithin(ctx context.Context, dir string, build BuildFunc, room int64) error {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	checkSize := func() error {
		tree, err := scan(ctx, dir, metadataOnly)
		if err != nil {
			return err
		}
		if c.building.Store(tree.bytes); tree.bytes > room {
			return quotaError(room)
		}
		return nil
	}
	var maxBytes int64
	if c.quota != nil {
		maxBytes = room
		watcher.Go(func() { cancel(poll(ctx, checkSize)) })
	}
	err := build(ctx, dir, maxBytes)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	} else if err != nil {
		return err
	}
	return checkSize()
}

// poll calls check until it fails or ctx ends. It spends at most a twentieth of the time checking.
func poll(ctx context.Context, check func() error) error {
	for wait := sizePollInterval; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(wait):
		}
		start := time.Now()
		if err := check(); err != nil {
			return err
		}
		wait = max(sizePollInterval, 20*time.Since(start))
	}
}
