package envcache

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

const environmentSize = 100_000

// fixture builds environments with one-letter names and records the names it has built.
type fixture struct {
	*testing.T
	dir   string
	mu    sync.Mutex
	built string
}

func newFixture(t *testing.T) *fixture {
	return &fixture{T: t, dir: filepath.Join(t.TempDir(), "cache")}
}

func (f *fixture) tryAcquire(c *Cache, name string) (*Lease, error) {
	return c.Acquire(f.Context(), Key([]jobs.Digest{jobs.DigestOf([]byte(name))}), func(_ context.Context, dir string, maxBytes int64) error {
		if maxBytes != 0 && maxBytes < environmentSize {
			return jobs.Errorf(jobs.Exhausted, "too large")
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		f.built += name
		return os.WriteFile(filepath.Join(dir, "data"), []byte(strings.Repeat(name, environmentSize)), 0o644)
	})
}

func (f *fixture) acquire(c *Cache, name string) *Lease {
	f.Helper()
	lease, err := f.tryAcquire(c, name)
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(lease.Release)
	if data, err := os.ReadFile(filepath.Join(lease.Dir, "data")); string(data) != strings.Repeat(name, environmentSize) {
		f.Errorf("environment %s has the wrong content (%v)", name, err)
	}
	return lease
}

func (f *fixture) expect(built string, folders int) {
	f.Helper()
	if found, _ := filepath.Glob(filepath.Join(f.dir, entryPrefix+"*")); f.built != built || len(found) != folders {
		f.Errorf("built %q and kept %d folders, want %q and %d", f.built, len(found), built, folders)
	}
}

// Separate Cache values share only the file locks, like separate processes.
func TestConcurrentUsersInstallOnce(t *testing.T) {
	f := newFixture(t)
	var users sync.WaitGroup
	for range 3 {
		c := New(f.dir, nil)
		users.Go(func() { f.acquire(c, "a") })
		users.Go(func() { f.acquire(c, "a") })
	}
	users.Wait()
	f.expect("a", 1)
}

func TestEviction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, quota := newFixture(t), int64(2.5*environmentSize)
		c := New(f.dir, func() int64 { return quota })
		for _, name := range "abacab" {
			time.Sleep(time.Minute)
			f.acquire(c, string(name)).Release()
		}
		f.expect("abcb", 2)
		f.acquire(New(f.dir, nil), "a")
		b := f.acquire(c, "b")
		if _, err := f.tryAcquire(c, "c"); jobs.KindOf(err) != jobs.Exhausted {
			t.Errorf("with every environment in use: got %v", err)
		}
		b.Release()
		quota = 0
		if err := c.Trim(); err != nil || c.Bytes()/environmentSize != 1 {
			t.Errorf("%d bytes remain, error %v", c.Bytes(), err)
		}
		f.acquire(c, "a")
		f.expect("abcb", 1)
	})
}

func TestDamageIsRepaired(t *testing.T) {
	for name, damage := range map[string]func(dir string){
		"truncated":     func(dir string) { os.Truncate(dir+"/data", 10) },
		"deleted":       func(dir string) { os.RemoveAll(dir) },
		"added":         func(dir string) { os.WriteFile(dir+"/extra", nil, 0o644) },
		"mode":          func(dir string) { os.Chmod(dir+"/data", 0o444) },
		"empty receipt": func(dir string) { os.Truncate(dir+"/../"+receiptFile, 0) },
		"missing lock":  func(dir string) { os.Remove(dir + "/../" + useLockFile) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			c := New(f.dir, nil)
			lease := f.acquire(c, "a")
			lease.Release()
			damage(lease.Dir)
			f.acquire(c, "a")
			f.expect("aa", 1)
		})
	}
}

func TestSilentCorruptionOfALeasedEnvironment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		corrupt := func(l *Lease) *Lease {
			info, _ := os.Stat(l.Dir + "/data")
			os.WriteFile(l.Dir+"/data", make([]byte, environmentSize), 0o644)
			os.Chtimes(l.Dir+"/data", time.Time{}, info.ModTime())
			return l
		}
		first := corrupt(f.acquire(New(f.dir, nil), "a"))
		restarted := New(f.dir, nil)
		corrupt(f.acquire(restarted, "a")).Release()
		time.Sleep(rehashInterval)
		f.acquire(restarted, "a")
		f.expect("aaa", 2)
		first.Release()
		restarted.Trim()
		f.expect("aaa", 1)
	})
}

func TestFailedBuildsLeaveNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		c := New(f.dir, func() int64 { return environmentSize })
		for want, build := range map[string]BuildFunc{
			"script failed": func(_ context.Context, dir string, _ int64) error {
				return errors.Join(os.MkdirAll(dir+"/a/b", 0o755), os.Chmod(dir+"/a", 0), errors.New("script failed"))
			},
			"disk quota": func(ctx context.Context, dir string, maxBytes int64) error {
				os.WriteFile(dir+"/large", make([]byte, maxBytes+1), 0o644)
				<-ctx.Done()
				return errors.New("killed")
			},
		} {
			if _, err := c.Acquire(t.Context(), Key(nil), build); err == nil || !strings.Contains(err.Error(), want) || c.Bytes() != 0 {
				t.Errorf("got %v and %d bytes, want %q", err, c.Bytes(), want)
			}
			f.expect("", 0)
		}
	})
}

func TestVerifyAfterUnits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		c := New(f.dir, nil)
		lease, other := f.acquire(c, "a"), f.acquire(c, "a")
		verify := func(when string, l *Lease, unitFailed bool, want error) {
			if err := l.Verify(t.Context(), time.Second, unitFailed); !errors.Is(err, want) {
				t.Errorf("%s: error %v, want %v", when, err, want)
			}
		}
		verify("intact", lease, true, nil)
		info, err := os.Stat(lease.Dir + "/data")
		if err != nil {
			t.Fatal(err)
		}
		err = errors.Join(os.WriteFile(lease.Dir+"/data", make([]byte, environmentSize), 0o644), os.Chtimes(lease.Dir+"/data", time.Time{}, info.ModTime()))
		if err != nil {
			t.Fatal(err)
		}
		verify("right after another failure", lease, true, nil)
		time.Sleep(failureRehashInterval)
		verify("after a success", lease, false, nil)
		verify("after a failure", lease, true, ErrDamaged)
		verify("through another lease", other, false, ErrDamaged)
		verify("reinstalled", f.acquire(c, "a"), true, nil)
		f.expect("aa", 2)
	})
}

func TestSlowBuildDelaysOnlyItsOwnEnvironment(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		c := New(f.dir, func() int64 { return 2.5 * environmentSize })
		var slow sync.WaitGroup
		slow.Go(func() {
			_, err := c.Acquire(t.Context(), Key([]jobs.Digest{jobs.DigestOf([]byte("a"))}), func(_ context.Context, dir string, _ int64) error {
				err := os.WriteFile(dir+"/data", make([]byte, environmentSize), 0o644)
				time.Sleep(time.Hour)
				_, statErr := os.Stat(dir + "/data")
				return cmp.Or(err, statErr, errors.New("timeout"))
			})
			if err == nil || err.Error() != "timeout" {
				t.Errorf("the slow build ended with %v", err)
			}
		})
		time.Sleep(time.Minute)
		start := time.Now()
		b := f.acquire(c, "b")
		if _, err := f.tryAcquire(c, "c"); jobs.KindOf(err) != jobs.Exhausted {
			t.Errorf("the slow build does not count towards the quota: %v", err)
		}
		b.Release()
		if err := c.Trim(); err != nil || time.Since(start) > time.Second {
			t.Errorf("other work took %v, error %v", time.Since(start), err)
		}
		f.acquire(New(f.dir, nil), "a")
		if waited := time.Since(start); waited < 59*time.Minute {
			t.Errorf("the same environment was built again after %v", waited)
		}
		slow.Wait()
		f.expect("ba", 2)
	})
}

func TestEvictsOnlyIfTheEnvironmentCanFit(t *testing.T) {
	f := newFixture(t)
	c := New(f.dir, func() int64 { return 4.5 * environmentSize })
	fill := func() {
		for _, name := range "abc" {
			f.acquire(c, string(name)).Release()
		}
	}
	// install builds an environment that declares one size and needs another, in multiples of environmentSize.
	install := func(declared, size int64) (attempts int, err error) {
		lease, err := c.Acquire(t.Context(), jobs.Digest{byte(declared), byte(size)}, func(_ context.Context, _ string, maxBytes int64) error {
			if attempts++; maxBytes < size*environmentSize {
				return TooLarge(declared*environmentSize, "too large")
			}
			return nil
		})
		lease.Release()
		return attempts, err
	}
	refused := func(declared, size int64) {
		t.Helper()
		if _, err := install(declared, size); jobs.KindOf(err) != jobs.Exhausted {
			t.Errorf("size %d: got %v", size, err)
		}
	}
	fill()
	refused(5, 5)
	inUse := f.acquire(c, "a")
	refused(4, 4)
	inUse.Release()
	f.expect("abc", 3)

	refused(1, 5) // Only the first attempt evicts.
	fill()
	refused(1, 5)
	f.expect("abcabc", 3)

	if attempts, err := install(3, 3); err != nil || attempts != 2 {
		t.Errorf("an environment that fits: %d attempts, %v", attempts, err)
	}
	f.expect("abcabc", 2)
}
