package records

import (
	"math/rand/v2"
	"time"

	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
)

// maxLoadedArchived bounds the archived jobs in memory.
const maxLoadedArchived = 256

// archiveCache is the archived jobs whose ledgers or quotas are in use. Any of them can be unloaded at any time.
type archiveCache struct{ *jobSet }

// withCached is jobSet.with, but does not wait for the lock. Reading the file is faster than waiting for another job to load.
func (c *archiveCache) withCached(id jobs.JobID, use func(*wholeJob)) bool {
	if !c.mu.TryLock() {
		return false
	}
	defer c.mu.Unlock()
	job := c.jobs[id]
	if job != nil {
		use(job)
	}
	return job != nil
}

// withLoaded calls use under the lock with a job that the caller knows to be archived. The caller must delete the displaced records.
func (c *archiveCache) withLoaded(id jobs.JobID, now time.Time, use func(*wholeJob) error) (displaced []stored.Key, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.jobs[id] == nil {
		if displaced, err = c.loadLocked(id, now); err != nil {
			return displaced, err
		}
	}
	c.jobs[id].unused = false
	return displaced, use(c.jobs[id])
}

func (c *archiveCache) loadLocked(id jobs.JobID, now time.Time) (displaced []stored.Key, err error) {
	list, err := readJobs(c.db, id)
	if err != nil {
		return nil, err
	}
	found := list[0]
	if found.manifest == nil || pastTime(found.manifest, now) {
		return nil, errNoJob(id)
	}
	if len(c.jobs) >= maxLoadedArchived {
		c.removeLocked(c.byAge[rand.IntN(len(c.byAge))])
	}
	displaced, err = c.installLocked(found)
	c.jobs[id].update((*summary).ensureOver)
	return displaced, err
}

// unload removes the jobs for which selects returns true.
func (c *archiveCache) unload(selects func(*wholeJob) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, job := range c.jobs {
		if selects(job) {
			c.removeLocked(job)
		}
	}
}

// unloadUnused removes the jobs that were not used since the last call.
func (c *archiveCache) unloadUnused() {
	c.unload(func(job *wholeJob) (unused bool) {
		unused, job.unused = job.unused, true
		return unused
	})
}
