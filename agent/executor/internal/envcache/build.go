package envcache

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"sync"
	"time"

	"github.com/gofrs/flock"

	"idlegrid/agent/executor/internal/sandbox"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
)

// sizePollInterval is how often a running build is measured, since install scripts can write any amount.
const sizePollInterval = 2 * time.Second

// BuildFunc installs an environment into the empty folder dir, using at most maxBytes (0 means no limit). If it returns
// an error of kind jobs.Exhausted, the cache evicts idle environments and calls it again; see TooLarge. It must stop when ctx
// is cancelled, and leave no process behind that can write to dir.
type BuildFunc func(ctx context.Context, dir string, maxBytes int64) error

// reservation is an entry that is being built. Its locks keep others from removing it or building the same environment.
type reservation struct {
	entry
	useLock, buildLock *flock.Flock
}

func (c *Cache) limit() int64 {
	if c.quota == nil {
		return math.MaxInt64
	}
	return max(0, c.quota())
}

// withWriteLock calls do while no other goroutine or process adds or removes entries.
func (c *Cache) withWriteLock(ctx context.Context, do func() error) error {
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return err
	}
	lock := c.writeLock()
	if _, err := lock.TryLockContext(ctx, lockPollInterval); err != nil {
		return fmt.Errorf("lock the environment cache: %w", err)
	}
	defer lock.Close()
	return do()
}

// evictDownTo removes unusable entries, and idle ones while the cache exceeds target. It returns the bytes that it has freed.
// The caller holds the write lock.
func (c *Cache) evictDownTo(target int64) (freed int64, err error) {
	entries, err := c.entries()
	if err != nil {
		return 0, err
	}
	used := c.usedBytes(entries, "")
	for _, e := range entries {
		if e.usable && used-freed <= target {
			break
		}
		if removed, err := e.removeIfIdle(); err != nil {
			return 0, err
		} else if removed {
			freed += e.Bytes
			c.forget(e)
		}
	}
	return freed, nil
}

// reserve creates the entry for a build. It returns nil if the environment is complete or is being built already.
func (c *Cache) reserve(ctx context.Context, key jobs.Digest) (r *reservation, err error) {
	err = c.withWriteLock(ctx, func() error {
		entries, err := c.entries()
		if err != nil {
			return err
		}
		for _, e := range entries {
			if provides, err := e.provides(key); provides || err != nil {
				return err
			}
		}
		if _, err := c.evictDownTo(c.limit()); err != nil {
			return err
		}
		r, err = newReservation(c.dir, key)
		return err
	})
	return r, err
}

func newReservation(parent string, key jobs.Digest) (*reservation, error) {
	dir, err := os.MkdirTemp(parent, folderPrefix(key))
	if err != nil {
		return nil, err
	}
	e := entry{dir: dir, receipt: receipt{Key: key.String()}}
	r := &reservation{entry: e, useLock: flock.New(e.path(useLockFile)), buildLock: flock.New(e.path(buildLockFile))}
	if err := errors.Join(r.useLock.RLock(), r.buildLock.Lock()); err != nil {
		return nil, errors.Join(err, r.unlock(), sandbox.RemoveTree(dir))
	}
	return r, nil
}

func (r *reservation) unlock() error { return errors.Join(r.buildLock.Close(), r.useLock.Close()) }

// buildReserved builds an entry and ends its reservation. It holds no lock on the cache meanwhile, so that a slow build does not
// delay others.
func (c *Cache) buildReserved(ctx context.Context, r *reservation, build BuildFunc) (*Lease, error) {
	defer c.setBuilding(r.entry, 0)
	lease, err := c.buildWithEviction(ctx, r.entry, build)
	if err == nil {
		if err = r.unlock(); err == nil {
			return lease, nil
		}
		lease.Release()
		return nil, err
	}
	c.forget(r.entry)
	// The files go while the entry is still protected from concurrent eviction. Windows cannot delete the open lock files.
	return nil, errors.Join(err, sandbox.RemoveTree(r.files()), r.unlock(), sandbox.RemoveTree(r.dir))
}

func (c *Cache) buildWithEviction(ctx context.Context, e entry, build BuildFunc) (*Lease, error) {
	for limit := c.limit(); ; {
		lease, buildErr := c.buildEntry(ctx, e, build, limit)
		if jobs.KindOf(buildErr) != jobs.Exhausted {
			return lease, buildErr
		}
		if err := sandbox.RemoveTree(e.files()); err != nil {
			return nil, errors.Join(buildErr, err)
		}
		c.setBuilding(e, 0)
		var freed int64
		err := c.withWriteLock(ctx, func() (err error) {
			freed, err = c.evictFor(c.neededBytes(e, buildErr), limit)
			return err
		})
		if err != nil {
			return nil, err
		} else if freed == 0 {
			return nil, buildErr
		}
	}
}

func (c *Cache) buildEntry(ctx context.Context, e entry, build BuildFunc, limit int64) (*Lease, error) {
	if err := os.Mkdir(e.files(), 0o750); err != nil {
		return nil, err
	}
	if err := c.buildWithin(ctx, e, build, limit); err != nil {
		return nil, err
	}
	tree, err := scan(ctx, e.files(), withContent)
	if err != nil {
		return nil, err
	}
	v := c.verificationOf(e) // not shared until the receipt is written
	v.metadata, v.hashedAt = tree.metadata, time.Now()
	e.Content, e.Bytes = tree.content.String(), tree.bytes
	text, err := json.Marshal(e.receipt)
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(e.path(receiptFile), text, 0o600); err != nil {
		return nil, err
	}
	return c.lease(e)
}

// roomFor returns how many bytes the other entries leave to one that is being built.
func (c *Cache) roomFor(e entry, limit int64) (int64, error) {
	entries, err := c.entries()
	return limit - c.usedBytes(entries, e.dir), err
}

// buildWithin runs build, and cancels it if the cache grows beyond limit.
func (c *Cache) buildWithin(ctx context.Context, e entry, build BuildFunc, limit int64) error {
	room, err := c.roomFor(e, limit)
	if err != nil {
		return err
	} else if room <= 0 {
		return quotaError(1, room)
	}
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	checkSize := func() error {
		tree, err := scan(ctx, e.files(), metadataOnly)
		if err != nil {
			return err
		}
		c.setBuilding(e, tree.bytes)
		room, err := c.roomFor(e, limit)
		if err == nil && tree.bytes > room {
			return quotaError(tree.bytes, room)
		}
		return err
	}
	var maxBytes int64
	if c.quota != nil {
		maxBytes = room
		watcher.Go(func() { cancel(poll(ctx, checkSize)) })
	}
	err = build(ctx, e.files(), maxBytes)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	} else if err != nil {
		if tooLarge, ok := errors.AsType[*tooLargeError](err); ok {
			tooLarge.needed = max(tooLarge.needed, maxBytes+1)
		}
		return err
	}
	return checkSize()
}

// poll calls check until it fails or ctx ends. It spends at most a twentieth of the time checking.
func poll(ctx context.Context, check func() error) error {
	for wait := sizePollInterval; ; {
		if !await.Sleep(ctx, wait) {
			return nil
		}
		start := time.Now()
		if err := check(); err != nil {
			return err
		}
		wait = max(sizePollInterval, 20*time.Since(start))
	}
}
