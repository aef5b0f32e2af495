package environment

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/lazy"
)

// The limits of the cached downloads.
const (
	maxCacheBytes = 10 << 30
	maxCacheIdle  = 90 * 24 * time.Hour
	// minCacheIdle protects the packages that this or another process may still be uploading or installing.
	minCacheIdle = 24 * time.Hour
)

// cacheEntryName matches the names that gridctl gives. Other files are not its own to delete.
var cacheEntryName = lazy.Regexp(`^([0-9a-f]{16}|[0-9a-f]{64}\.json)$`)

// cacheEntry is a package's folder or a solution.
type cacheEntry struct {
	path string
	size int64
	used time.Time
}

// markUsed records a package's last use as the time of its folder. The time of the file itself is taken by markVerified.
func markUsed(p Package) {
	_ = os.Chtimes(filepath.Dir(p.Path), time.Time{}, time.Now()) // A missing folder is about to be made, and a read-only one cannot be trimmed.
}

// trimCache deletes the packages and solutions that were unused for maxCacheIdle, and then the least recently used until the rest
// fits into limit bytes. An entry that cannot be read or deleted does not stop it.
func trimCache(cache string, limit int64, now time.Time) error {
	downloads, downloadsErr := listCacheEntries(filepath.Join(cache, "downloads"))
	solutions, solutionsErr := listCacheEntries(filepath.Join(cache, "solutions"))
	entries, err := slices.Concat(downloads, solutions), errors.Join(downloadsErr, solutionsErr)
	slices.SortFunc(entries, func(a, b cacheEntry) int { return b.used.Compare(a.used) })
	var total int64
	for _, e := range entries {
		total += e.size
		if idle := now.Sub(e.used); idle >= maxCacheIdle || idle >= minCacheIdle && total > limit {
			err = errors.Join(err, e.removeUnlessUsed())
		}
	}
	return err
}

// removeUnlessUsed deletes an entry, unless another process has used it since it was listed.
func (e cacheEntry) removeUnlessUsed() error {
	info, err := os.Lstat(e.path)
	if err != nil || !info.ModTime().Equal(e.used) {
		return jobs.Ignore(err, fs.ErrNotExist)
	}
	return os.RemoveAll(e.path)
}

func listCacheEntries(folder string) (entries []cacheEntry, err error) {
	found, err := os.ReadDir(folder)
	err = jobs.Ignore(err, fs.ErrNotExist)
	for _, f := range found {
		if !cacheEntryName().MatchString(f.Name()) {
			continue
		}
		if e, readErr := readCacheEntry(filepath.Join(folder, f.Name())); readErr == nil {
			entries = append(entries, e)
		} else {
			err = errors.Join(err, jobs.Ignore(readErr, fs.ErrNotExist))
		}
	}
	return entries, err
}

func readCacheEntry(path string) (e cacheEntry, err error) {
	e.path = path
	err = filepath.Walk(path, func(name string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		if name == path {
			e.used = info.ModTime()
		}
		if !info.IsDir() {
			e.size += info.Size()
		}
		return nil
	})
	return e, err
}
