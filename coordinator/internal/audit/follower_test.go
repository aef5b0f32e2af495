package audit

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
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

func TestAJobIsFollowedUntilItsExpiryIsConfirmed(t *testing.T) {
	withLog(t, func(f *fixture) {
		pool := jobtest.NewPool(f.t, 0)
		follower, job := f.follow(pool), pool.Admit("running", nil)
		follower.grid.Members = func() []peer.Member { return nil }
		follower.OnChange(records.Change{Job: job.ID})
		time.Sleep(time.Until(job.Manifest.Expires))
		followAfter := func(d time.Duration) bool {
			for range d / records.SweepEvery {
				time.Sleep(records.SweepEvery)
				if _, _, err := pool.Store.Sweep(time.Now()); err != nil {
					f.t.Fatal(err)
				}
				follower.logRuns(f.t.Context())
			}
			return follower.jobs[job.ID] != nil
		}
		if !followAfter(9 * time.Hour) {
			f.t.Error("after a wrong date, the machines of the job's later units would not be logged")
		}
		if followAfter(17 * time.Hour) {
			f.t.Error("an expired job is followed for ever")
		}
		f.expect(Submit, Ran)
	})
}
