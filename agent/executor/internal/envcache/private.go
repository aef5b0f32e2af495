package envcache

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
)

// A private environment has an empty file in its entry for each job that has used it, named userPrefix and the job's ID.
const userPrefix = "job-"

// users returns the jobs that have used a private environment, and none for a public one.
func (e entry) users() ([]jobs.JobID, error) {
	files, err := os.ReadDir(e.dir)
	var users []jobs.JobID
	for _, f := range files {
		if text, ok := strings.CutPrefix(f.Name(), userPrefix); ok {
			id, _ := jobs.ParseJobID(text) // A damaged name counts as a job that has ended.
			users = append(users, id)
		}
	}
	return users, durable.IgnoreMissing(err)
}

func (e entry) addUser(job jobs.JobID) error {
	return os.WriteFile(e.path(userPrefix+job.String()), nil, 0o600)
}

// AddUser records that a job uses the environment, if private is set or the environment is private already.
func (l *Lease) AddUser(job jobs.JobID, private bool) error {
	users, err := l.entry.users()
	if err != nil || slices.Contains(users, job) || !private && len(users) == 0 {
		return err
	}
	return l.entry.addUser(job)
}

// MarkPrivate makes the public environments private for whose files isPrivate returns true. They count as used by a job that has ended.
func (c *Cache) MarkPrivate(isPrivate func(dir string) (bool, error)) error {
	entries, errs := c.entries()
	for _, e := range entries {
		users, err := e.users()
		private := false
		if err == nil && len(users) == 0 && e.usable {
			private, err = isPrivate(e.files())
		}
		if private {
			err = e.addUser(jobs.JobID{})
		}
		errs = errors.Join(errs, durable.IgnoreMissing(err))
	}
	return errs
}

// Purge removes the private environments none of whose users is live. It keeps those that are leased.
func (c *Cache) Purge(ctx context.Context, isLive func(jobs.JobID) bool) error {
	entries, errs := c.entries()
	for _, e := range entries {
		users, err := e.users()
		if err == nil && len(users) > 0 && !slices.ContainsFunc(users, isLive) {
			err = c.withWriteLock(ctx, func() error {
				removed, err := e.removeIfIdle()
				if removed {
					c.forget(e)
				}
				return err
			})
		}
		errs = errors.Join(errs, err)
	}
	return errs
}
