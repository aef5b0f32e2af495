package audit

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/jobtest"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func (f *fixture) follow(pool *jobtest.Pool) *Follower {
	describe := func(jobs.KeyID) Party { return person("alice") }
	return NewFollower(f.Log, Grid{Store: pool.Store, Describe: describe}, slog.New(slog.DiscardHandler))
}

func TestRecordsAreLoggedAfterAReadError(t *testing.T) {
	withLog(t, func(f *fixture) {
		pool := jobtest.NewPool(f.t, 0)
		follower := f.follow(pool)
		go follower.catchUp(f.t.Context())
		synctest.Wait()
		job := pool.Admit("archived", nil)
		pool.Archive(job.ID, &gridv1.ShardTally{})
		follower.grid.Store = jobtest.UnreadableStore(f.t)
		follower.OnChange(records.Change{Job: job.ID, Archived: true})
		time.Sleep(retryInterval)
		synctest.Wait()
		f.expect()

		follower.grid.Store = pool.Store
		time.Sleep(retryInterval)
		synctest.Wait()
		f.expect(Submit, Cancel)
	})
}

func TestAJobThatExpiresDuringAReadErrorIsFollowed(t *testing.T) {
	withLog(t, func(f *fixture) {
		pool := jobtest.NewPool(f.t, 0)
		follower, job := f.follow(pool), pool.Admit("archived", nil)
		pool.Archive(job.ID, &gridv1.ShardTally{})
		time.Sleep(time.Until(job.Manifest.Expires) + pollInterval)
		for _, store := range []*records.Store{jobtest.UnreadableStore(f.t), pool.Store} {
			follower.grid.Store = store
			follower.followExpiredArchive()
		}
		if follower.jobs[job.ID] == nil {
			f.t.Error("the job's machines would not be collected")
		}
	})
}
