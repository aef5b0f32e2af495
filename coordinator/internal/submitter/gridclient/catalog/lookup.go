package catalog

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
)

// suggestedNames is how many of the user's last job names are compared with a mistyped one.
const suggestedNames = 20

// FindJob finds a job by a prefix of its ID, or by name, which means the newest of that name.
func (c *Catalog) FindJob(ctx context.Context, name string) (records.Job, error) {
	found, err := c.FindJobs(ctx, []string{name})
	if err != nil {
		return records.Job{}, err
	}
	return found[0], nil
}

// FindJobs finds several jobs, each once.
func (c *Catalog) FindJobs(ctx context.Context, names []string) ([]records.Job, error) {
	if err := c.LoadNamed(ctx, names...); err != nil {
		return nil, err
	}
	known := c.Store.UnarchivedJobs()
	var found []records.Job
	for _, name := range names {
		job, err := pickJob(known, name)
		if jobs.KindOf(err) == jobs.NotFound {
			err = c.explainNotFound(ctx, name, err)
		}
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(found, func(j records.Job) bool { return j.ID == job.ID }) {
			found = append(found, job)
		}
	}
	c.refreshedJobs.add(found...)
	return found, nil
}

// explainNotFound improves the hint for a name that means no job.
func (c *Catalog) explainNotFound(ctx context.Context, name string, notFound error) error {
	if !connection.HasStewards(c.conn.Members()) {
		return jobs.WithHint(notFound, "no agent is here that may know it: try again when one is")
	}
	if recent, err := c.RecentJobs(ctx, suggestedNames); err == nil { // Otherwise there is no suggestion.
		return errNoSuchJob(recent, name)
	}
	return notFound
}

// IsUnknown reports whether the grid certainly lacks a job: the coordinator and agents have answered, and none of them has it.
func (c *Catalog) IsUnknown(ctx context.Context, id jobs.JobID) bool {
	filter := records.NameFilter(id.String())
	if !connection.HasStewards(c.conn.Members()) || c.LoadAdmitted(ctx, filter) != nil || c.Load(ctx, filter) != nil {
		return false
	}
	_, err := c.Store.Job(id)
	return jobs.KindOf(err) == jobs.NotFound
}

// IsIDPrefix reports whether a name that a person has typed means a job by its ID.
func IsIDPrefix(name string, id jobs.JobID) bool {
	return len(name) >= records.MinIDPrefix && strings.HasPrefix(id.String(), strings.ToLower(name))
}

// pickJob is how every verb finds a job that a person names; all come oldest first.
func pickJob(all []records.Job, name string) (records.Job, error) {
	var byID, byName []records.Job
	for _, j := range all {
		if IsIDPrefix(name, j.ID) {
			byID = append(byID, j)
		}
		if j.Manifest.Name == name {
			byName = append(byName, j)
		}
	}
	switch {
	case len(byID) > 1:
		return records.Job{}, ambiguous(name, byID)
	case len(byID) == 1:
		return byID[0], nil
	case len(byName) > 0:
		return byName[len(byName)-1], nil
	}
	return records.Job{}, errNoSuchJob(all, name)
}

// errNoSuchJob suggests the similar names among some jobs.
func errNoSuchJob(all []records.Job, name string) error {
	err := jobs.Errorf(jobs.NotFound, "no live job %.80q of yours is known", name)
	var names []string
	for _, j := range all {
		names = append(names, j.Manifest.Name)
	}
	if near := wording.Suggest(name, lists.Unique(names)); name != "" && len(near) > 0 {
		return jobs.WithHint(err, "did you mean %s?", wording.Either(near))
	}
	return jobs.WithHint(err,
		"`gridctl status` lists your jobs; name one by six or more digits of its ID, or by its name; one that has expired is forgotten")
}

// ambiguous lists the jobs that may have been meant, the newest first.
func ambiguous(name string, found []records.Job) error {
	const most = 5
	var list strings.Builder
	for i, j := range slices.Backward(found) {
		if len(found)-i > most {
			fmt.Fprintf(&list, "\n  and %d more", len(found)-most)
			break
		}
		fmt.Fprintf(&list, "\n  %s  %s  created %s", j.ID.Short(), j.Manifest.Name, wording.Minute(j.Manifest.Created))
	}
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%q is the beginning of %d job IDs:%s", name, len(found), list.String()),
		"give more digits")
}
