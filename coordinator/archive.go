package coordinator

import (
	"context"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/accounts"
	"idlegrid/coordinator/internal/web"
	"idlegrid/jobs"
)

// accountArchive brings the accounts up to date with all tallies. The accounts may be older than the records, or lost.
func (c *Coordinator) accountArchive(ctx context.Context) {
	defer c.archiveAccounted.Store(true)
	ids, err := c.node.Store.ArchivedIDs()
	if err != nil {
		c.log.Warn("cannot list the archived jobs", "err", err)
	}
	for _, id := range ids {
		if ctx.Err() == nil {
			c.accountTally(id)
		}
	}
}

func (c *Coordinator) accountRound(look accounts.Look, now time.Time) {
	look.Incomplete = c.node.MayLackArchivedJobs()
	look.TalliesPending = !c.archiveAccounted.Load() && c.node.Store.Totals().Jobs > len(look.Jobs)
	c.book.Saw(look, now)
}

func (c *Coordinator) accountTally(id jobs.JobID) {
	job, err := c.node.Store.Job(id)
	if err != nil { // It has expired.
		return
	}
	if err := c.book.SawTally(job, c.node.Store.Tally(id)); err != nil {
		c.log.Warn("cannot account an archived job", "job", id, "err", err)
	}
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
func (c *Coordinator) listedJobs() []records.Job {
	store, cache := c.node.Store, &c.archivedRuns
	list := store.UnarchivedJobs()
	cache.mu.Lock()
	defer cache.mu.Unlock()
	runs := map[jobs.JobID]archivedRun{}
	for _, id := range store.NewestArchived(web.MaxEndedJobs) {
		run, cached := cache.runs[id]
		if !cached {
			job, err := store.Job(id)
			if err != nil { // It has expired.
				continue
			}
			run = archivedRun{job, c.describeRun(job)}
		}
		runs[id], list = run, append(list, run.job)
	}
	cache.runs = runs
	slices.SortFunc(list, records.Job.CompareAge)
	return slices.CompactFunc(list, func(a, b records.Job) bool { return a.ID == b.ID })
}
