package envcache

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"idlegrid/jobs"
)

func (f *fixture) use(c *Cache, name string, job jobs.JobID, private bool) *Lease {
	f.Helper()
	lease := f.acquire(c, name)
	if err := lease.AddUser(job, private); err != nil {
		f.Fatal(err)
	}
	return lease
}

// purge uses a new Cache, as an agent does after a restart.
func (f *fixture) purge(live ...jobs.JobID) {
	f.Helper()
	if err := New(f.dir, nil).Purge(f.Context(), func(id jobs.JobID) bool { return slices.Contains(live, id) }); err != nil {
		f.Fatal(err)
	}
}

func TestPrivateEnvironmentsEndWithTheirJobs(t *testing.T) {
	f, first, second := newFixture(t), jobs.JobID{1}, jobs.JobID{2}
	f.purge() // There is no folder yet.
	c := New(f.dir, nil)
	f.use(c, "a", first, false).Release()
	f.use(c, "b", first, true).Release()
	f.use(c, "b", second, false).Release()
	f.purge(first)
	f.purge(second)
	f.expect("ab", 2)

	running := f.acquire(c, "b")
	f.purge()
	f.expect("ab", 2)
	running.Release()
	f.purge()
	f.acquire(c, "a")
	f.expect("ab", 1)
}

func TestMarkPrivate(t *testing.T) {
	f, job := newFixture(t), jobs.JobID{1}
	c := New(f.dir, nil)
	for _, name := range []string{"a", "b", "c"} {
		f.acquire(c, name).Release()
	}
	err := c.MarkPrivate(func(dir string) (bool, error) {
		data, err := os.ReadFile(filepath.Join(dir, "data"))
		return err == nil && data[0] != 'a', err
	})
	if err != nil {
		t.Fatal(err)
	}
	f.use(c, "b", job, false).Release()
	f.purge(job)
	f.acquire(c, "a")
	f.acquire(c, "b")
	f.expect("abc", 2)
}
