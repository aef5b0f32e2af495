package envcache

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"idlegrid/agent/executor/internal/sandbox"
	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"

	"github.com/gofrs/flock"
)

// Each build gets its own folder, so a damaged environment can be replaced while it is still leased.
const (
	entryPrefix   = "env-"
	filesFolder   = "files"
	useLockFile   = "use.lock"     // locked by leases; its modification time is the last use
	buildLockFile = "build.lock"   // locked while the entry is being built
	receiptFile   = "receipt.json" // written last; marks the entry as usable
	retiredFile   = "retired.json" // the renamed receipt of an entry that awaits removal
)

var errEvicted = errors.New("the environment was evicted")

// receipt describes a completed build.
type receipt struct {
	Key     string `json:"key"`
	Content string `json:"content"`
	Bytes   int64  `json:"bytes"`
}

type entry struct {
	receipt
	dir      string
	usable   bool
	lastUsed time.Time // zero unless usable
}

func (e entry) path(name string) string { return filepath.Join(e.dir, name) }
func (e entry) files() string           { return e.path(filesFolder) }
func (e entry) useLock() *flock.Flock {
	return flock.New(e.path(useLockFile), flock.SetFlag(os.O_RDWR))
}

// entries lists the cache in eviction order: unusable entries first, then the least recently used.
func (c *Cache) entries() ([]entry, error) {
	folders, err := os.ReadDir(c.dir)
	var entries []entry
	for _, folder := range folders {
		if folder.IsDir() && strings.HasPrefix(folder.Name(), entryPrefix) {
			entries = append(entries, readEntry(filepath.Join(c.dir, folder.Name())))
		}
	}
	slices.SortFunc(entries, func(a, b entry) int { return a.lastUsed.Compare(b.lastUsed) })
	return entries, durable.IgnoreMissing(err)
}

func readEntry(dir string) entry {
	e := entry{dir: dir}
	read := func(name string) bool {
		text, err := os.ReadFile(e.path(name))
		return err == nil && json.Unmarshal(text, &e.receipt) == nil
	}
	if info, err := os.Stat(e.path(useLockFile)); err == nil && read(receiptFile) {
		e.usable, e.lastUsed = true, info.ModTime()
	} else {
		read(retiredFile) // Its size still counts.
	}
	return e
}

// folderPrefix is how the names of an environment's entries start.
func folderPrefix(key jobs.Digest) string { return entryPrefix + key.String()[:12] + "-" }

// provides reports whether the entry holds the environment with the given key, or will when its build ends.
func (e entry) provides(key jobs.Digest) (bool, error) {
	if !strings.HasPrefix(filepath.Base(e.dir), folderPrefix(key)) {
		return false, nil
	}
	lock := flock.New(e.path(buildLockFile), flock.SetFlag(os.O_RDWR))
	free, err := lock.TryRLock()
	if durable.IgnoreMissing(err) != nil {
		return false, err
	} else if err == nil && !free {
		return true, nil
	}
	current := readEntry(e.dir) // Its build may have just ended.
	return current.usable && current.Key == key.String(), lock.Close()
}

func (c *Cache) lease(e entry) (*Lease, error) {
	lock := e.useLock()
	locked, err := lock.TryRLock()
	if durable.IgnoreMissing(err) != nil {
		return nil, err
	}
	if !locked || !readEntry(e.dir).usable {
		return nil, errors.Join(errEvicted, lock.Close())
	}
	e.markUsed()
	return &Lease{Dir: e.files(), entry: e, lock: lock, verification: c.verificationOf(e)}, nil
}

func (e entry) markUsed() {
	_ = os.Chtimes(e.path(useLockFile), time.Time{}, time.Now()) // A failure only affects the eviction order.
}

// retire prevents new leases.
func (e entry) retire() error {
	return durable.IgnoreMissing(os.Rename(e.path(receiptFile), e.path(retiredFile)))
}

// removeIfIdle removes the entry unless it is leased. The caller holds the write lock.
func (e entry) removeIfIdle() (removed bool, err error) {
	lock := e.useLock()
	if locked, err := lock.TryLock(); !locked && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	// Windows cannot delete an open file, so the lock is released first.
	if err := errors.Join(e.retire(), lock.Close()); err != nil {
		return false, err
	}
	return true, sandbox.RemoveTree(e.dir)
}
