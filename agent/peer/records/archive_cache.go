package records

import (
	"math/rand/v2"
	"time"

	"idlegrid/jobs"
)

// maxLoadedArchived bounds the archived jobs in memory.
const maxLoadedArchived = 256

// archiveCache is the archived jobs whose ledgers or quotas are in use. Any of them can be unloaded at any time.
type archiveCache struct{ *jobSet }

// withLoaded calls use under the lock with a job that the caller knows to be archived.
func (c *archiveCache) withLoaded(id jobs.JobID, now time.Time, use func(*wholeJob) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.jobs[id] == nil {
		if err := c.loadLocked(id, now); err != nil {
			return err
		}
	}
	c.jobs[id].unused = false
	return use(c.jobs[id])
}

func (c *archiveCache) loadLocked(id jobs.JobID, now time.Time) error {
	found, err := c.readJob(id)
	if err != nil {
		return err
	}
	if found.manifest == nil || pastTime(found.manifest, now) {
		return errNoJob(id)
	}
	if len(c.jobs) >= maxLoadedArchived {
		c.removeLocked(c.byAge[rand.IntN(len(c.byAge))])
	}
	_, err = c.installLocked(found) // A read deletes nothing. Each load displaces the same records.
	c.jobs[id].update((*summary).ensureOver)
	return err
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
