package coordinator

import (
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/accounts"
	"idlegrid/coordinator/internal/jobtest"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestTheArchiveIsAccountedAfterAReadError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool, log, accounted := jobtest.NewPool(t, 0), slog.New(slog.DiscardHandler), false
		pool.Archive(pool.Admit("archived", nil).ID, &gridv1.ShardTally{})
		book, err := accounts.New(accounts.Options{Path: filepath.Join(t.TempDir(), accounts.File), Log: log, Owner: func(jobs.KeyID) string {
			accounted = true
			return "alice"
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer book.Close()
		c := &Coordinator{node: &node.Node{Store: jobtest.UnreadableStore(t)}, book: book, log: log}
		go c.keepArchiveAccounted(t.Context())
		if synctest.Wait(); c.archiveAccounted.Load() {
			t.Error("an unreadable archive counts as accounted")
		}
		c.node.Store = pool.Store
		time.Sleep(accountRetryEvery)
		if synctest.Wait(); !accounted || !c.archiveAccounted.Load() {
			t.Error("the archived job is not in the accounts")
		}
	})
}

func TestReadErrorsReachTheCaller(t *testing.T) {
	c, id := &Coordinator{node: &node.Node{Store: jobtest.UnreadableStore(t)}}, jobs.JobID{1}
	errorOf := func(_ any, err error) error { return err }
	for name, err := range map[string]error{
		"list":     errorOf(c.pageJobs()),
		"search":   errorOf(c.findJobs(id.String())),
		"details":  errorOf(c.details(t.Context(), id)),
		"status":   c.addJobs(&gridv1.CoordinatorStatus{}),
		"accounts": c.accountTally(id),
	} {
		if !errors.Is(err, records.ErrRead) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestCachedArchivedJobsAreListedUntilTheyExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := jobtest.NewPool(t, 0)
		archived := pool.Admit("archived", nil)
		pool.Archive(archived.ID, &gridv1.ShardTally{})
		time.Sleep(time.Minute)
		running := pool.Admit("running", nil)
		c := &Coordinator{node: &node.Node{Store: pool.Store}}
		c.archivedRuns.runs = map[jobs.JobID]archivedRun{archived.ID: {job: archived}}
		expect := func(wantCached bool, want ...records.Job) {
			t.Helper()
			got, err := c.listedJobs()
			_, cached := c.archivedRuns.row(archived.ID)
			if err != nil || cached != wantCached || !slices.EqualFunc(got, want, func(a, b records.Job) bool { return a.ID == b.ID }) {
				t.Errorf("listed %v, %v; cached is %t", got, err, cached)
			}
		}
		expect(true, archived, running)
		time.Sleep(time.Until(archived.Manifest.Expires.Add(time.Second)))
		expect(false, running)
		if err := c.accountTally(archived.ID); err != nil {
			t.Errorf("an expired job fails the accounts: %v", err)
		}
	})
}
