// Package envcache keeps installed environments on disk, so that each is installed once per machine.
//
// Goroutines and processes may share a cache. Entries are created and evicted under one file lock, and different
// environments are built concurrently. Every lease holds a shared lock on its environment, which prevents eviction and ends if
// the process dies. Nothing is synced to disk: an environment is verified before use, and one that a crash or a bad disk
// has damaged is built again.
package envcache

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/gofrs/flock"

	"idlegrid/jobs"
	"idlegrid/jobs/await"
)

const (
	lockPollInterval = 50 * time.Millisecond
	// buildPollInterval is how often Acquire checks whether another build of the same environment has ended.
	buildPollInterval = 4 * lockPollInterval
)

// Cache is a folder of installed environments.
type Cache struct {
	dir   string
	quota func() int64

	mu            sync.Mutex
	verifications map[string]*verification // by the entry's folder
	building      map[string]int64         // bytes written by this Cache's running builds, by the entry's folder
	needed        map[string]int64         // see neededBytes; by key
}

// New returns the cache in dir, which is created on first use. quota returns the bytes that all environments may
// occupy; nil means no limit.
func New(dir string, quota func() int64) *Cache {
	return &Cache{dir: dir, quota: quota, verifications: map[string]*verification{}, building: map[string]int64{}, needed: map[string]int64{}}
}

// Key identifies the environment made of the given packages in the given order.
func Key(packages []jobs.Digest) jobs.Digest {
	return jobs.DigestOf(fmt.Append(nil, "environment 1 ", packages))
}

// Lease protects an environment from eviction.
type Lease struct {
	Dir          string // the installed files, which must not be modified
	entry        entry
	lock         *flock.Flock
	verification *verification
}

// Release ends the lease. It may be called on nil, and more than once.
func (l *Lease) Release() {
	if l == nil {
		return
	}
	l.entry.markUsed()
	_ = l.lock.Close() // If unlocking fails, the environment merely stays protected until this process exits.
}

// Acquire returns a lease on the verified environment with the given key. It calls build if there is no intact copy.
// The error has the kind jobs.Exhausted if the environment does not fit even after evicting all idle ones.
func (c *Cache) Acquire(ctx context.Context, key jobs.Digest, build BuildFunc) (*Lease, error) {
	return c.acquire(ctx, key, build, false)
}

// AcquireForTrial is Acquire for a sandbox that runs no unit. It does not check the files of an environment whose content was
// verified within the last hour, because that takes time for each file, and the next Acquire does it anyway.
func (c *Cache) AcquireForTrial(ctx context.Context, key jobs.Digest, build BuildFunc) (*Lease, error) {
	return c.acquire(ctx, key, build, true)
}

// Has reports whether an environment is installed, without verifying it.
func (c *Cache) Has(key jobs.Digest) bool {
	entries, _ := c.entries() // Acquire reports the error.
	return slices.ContainsFunc(entries, func(e entry) bool { return e.usable && e.Key == key.String() })
}

func (c *Cache) acquire(ctx context.Context, key jobs.Digest, build BuildFunc, trial bool) (*Lease, error) {
	for {
		if lease, err := c.leaseExisting(ctx, key, trial); lease != nil || err != nil {
			return lease, err
		}
		if r, err := c.reserve(ctx, key); err != nil {
			return nil, err
		} else if r != nil {
			return c.buildReserved(ctx, r, build)
		}
		if !await.Sleep(ctx, buildPollInterval) {
			return nil, context.Cause(ctx)
		}
	}
}

func (c *Cache) writeLock() *flock.Flock { return flock.New(filepath.Join(c.dir, "write.lock")) }

// leaseExisting returns nil if the cache has no intact copy. It retires damaged copies.
func (c *Cache) leaseExisting(ctx context.Context, key jobs.Digest, trial bool) (*Lease, error) {
	entries, err := c.entries()
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if !e.usable || e.Key != key.String() {
			continue
		}
		lease, err := c.lease(e)
		if errors.Is(err, errEvicted) {
			continue
		} else if err != nil {
			return nil, err
		}
		if trial && lease.verification.isRecent() {
			return lease, nil
		}
		intact, err := lease.check(ctx, false)
		if intact {
			return lease, nil
		}
		lease.Release()
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// Bytes returns the disk space that the cache occupies, or 0 if its folder cannot be read.
func (c *Cache) Bytes() int64 {
	entries, _ := c.entries() // Acquire and Trim report the error.
	return c.usedBytes(entries, "")
}

// usedBytes returns the size of all entries but the one in the folder except. Builds of other processes count once complete.
func (c *Cache) usedBytes(entries []entry, except string) (total int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range entries {
		if e.dir != except {
			total += max(e.Bytes, c.building[e.dir])
		}
	}
	return total
}

// setBuilding records the size of an entry that is being built. Zero ends that.
func (c *Cache) setBuilding(e entry, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.building[e.dir] = bytes; bytes == 0 {
		delete(c.building, e.dir)
	}
}

// Trim removes damaged and unfinished environments, then the least recently used ones until the rest fit the quota.
// It keeps environments that are in use or being built.
func (c *Cache) Trim() error {
	if entries, err := c.entries(); len(entries) == 0 {
		return err
	}
	lock := c.writeLock()
	if locked, err := lock.TryLock(); !locked {
		return err
	}
	defer lock.Close()
	_, err := c.evictDownTo(c.limit())
	return err
}
