package coordinator

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/accounts"
	"idlegrid/coordinator/internal/web"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
)

// accountRetryEvery is how often the archive is accounted again after a read error.
const accountRetryEvery = time.Minute

// keepArchiveAccounted calls accountArchive at the start, because the accounts may be older than the records or lost, and again
// after a read error. It returns when ctx ends.
func (c *Coordinator) keepArchiveAccounted(ctx context.Context) {
	due := true
	for tick := time.Tick(accountRetryEvery); ; {
		if c.tallyMissed.Swap(false) || due {
			err := c.accountArchive(ctx)
			if due = err != nil; !due {
				c.archiveAccounted.Store(true)
			} else if ctx.Err() == nil {
				c.log.Warn("cannot read the archived jobs for the accounts; will retry", "err", err)
			}
		}
		if !await.Next(ctx, tick) {
			return
		}
	}
}

// accountArchive brings the accounts up to date with all tallies that can be read.
func (c *Coordinator) accountArchive(ctx context.Context) error {
	ids, err := c.node.Store.ArchivedIDs()
	if err != nil {
		return err
	}
	for _, id := range ids {
		if err = cmp.Or(err, c.accountTally(id)); ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return err
}

func (c *Coordinator) accountRound(look accounts.Look, now time.Time) {
	look.Incomplete = c.node.MayLackArchivedJobs()
	if !c.archiveAccounted.Load() {
		totals, err := c.node.Store.Query().Totals() // The gatherer logs this error in the same round.
		look.TalliesPending = err != nil || totals.Jobs > len(look.Jobs)
	}
	c.book.Saw(look, now)
}

// accountTally adds an archived job to the accounts. It returns only read errors, because no retry can fix an invalid tally.
func (c *Coordinator) accountTally(id jobs.JobID) error {
	job, err := c.node.Store.Job(id)
	if jobs.KindOf(err) == jobs.NotFound { // It has expired.
		return nil
	}
	if err != nil {
		return err
	}
	tally, err := c.node.Store.Query().Tally(id)
	if err != nil {
		return err
	}
	if err := c.book.SawTally(job, tally); err != nil {
		c.log.Warn("cannot account an archived job", "job", id, "err", err)
	}
	return nil
}

// archivedRuns caches the archived jobs that the web UI lists, because a list is made every few seconds while a page is open.
type archivedRuns struct {
	mu   sync.Mutex
	runs map[jobs.JobID]archivedRun
}

type archivedRun struct {
	job records.Job
	row web.Job
}

func (a *archivedRuns) forget(id jobs.JobID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.runs, id)
}

func (a *archivedRuns) row(id jobs.JobID) (web.Job, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	run, ok := a.runs[id]
	return run.row, ok
}

// listedJobs returns the jobs that the web UI lists, oldest first.
func (c *Coordinator) listedJobs() ([]records.Job, error) {
	store, cache := c.node.Store, &c.archivedRuns
	list := store.UnarchivedJobs()
	archived, err := store.Query().NewestArchived(web.MaxEndedJobs)
	if err != nil {
		return nil, err
	}
	cache.mu.Lock()
	defer cache.mu.Unlock()
	runs := map[jobs.JobID]archivedRun{}
	for _, id := range archived {
		run, cached := cache.runs[id]
		if !cached {
			if run.job, err = store.Job(id); err == nil {
				run.row, err = c.describeRun(run.job)
			}
			if jobs.KindOf(err) == jobs.NotFound { // It has expired.
				continue
			}
			if err != nil {
				return nil, err
			}
		}
		runs[id], list = run, append(list, run.job)
	}
	cache.runs = runs
	slices.SortFunc(list, records.Job.CompareAge)
	return slices.CompactFunc(list, func(a, b records.Job) bool { return a.ID == b.ID }), nil
}
