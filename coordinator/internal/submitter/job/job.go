// Package job presents a job as its user sees it: one list of units.
//
// On the grid, that list is spread over several runs, each with a manifest of its own: the original and its retries. With reuse, the
// original has only the units that changed, and the other results are in a cache on the submitter's PC. A Job joins these parts. All
// unit numbers and counts in its methods are the user's.
//
// Open and Submit return a Job. Window and Fetch read its units, Status and Monitor count them, and Retry, Verify, Seal and Cancel
// act on it. Package collect repeats Fetch until a job has ended.
package job

import (
	"context"
	"slices"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/reuse"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
)

// Options determine how a job is opened.
type Options struct {
	// Observer opens the job for a reader who is not its user, such as the web UI. The job then signs no ruling, and does not use
	// this machine's cache of results.
	Observer bool
	// KeepRetry makes the name of a retry select only that retry for Status, Cancel and ChangeControl. Otherwise it means the
	// whole job.
	KeepRetry bool
	// Notify receives warnings, possibly from several goroutines. It is optional.
	Notify func(notice.Notice)
}

// Job is a submitted job with its retries and reused results. Its methods may be called concurrently.
type Job struct {
	client   *gridclient.Client
	options  Options
	original records.Job
	selected records.Job // the original, or the retry that Options.KeepRetry selects

	reuse    *reuse.Job // nil unless the job reuses results and was submitted from this cache
	reuseErr error      // why reuse could not be loaded

	fetching   chan struct{} // guards parameters; waiting for a mutex during the fetch would stop simulated time
	parameters results.Parameters
}

func newJob(client *gridclient.Client, run records.Job, o Options) *Job {
	return &Job{client: client, options: o, original: run, selected: run, fetching: make(chan struct{}, 1)}
}

// Open finds a job by a prefix of its ID, or by its name, which means the newest job of that name.
func Open(ctx context.Context, client *gridclient.Client, name string, o Options) (*Job, error) {
	found, err := client.Jobs.FindJob(ctx, name)
	if err != nil {
		return nil, err
	}
	return Of(client, found, o), nil
}

// OpenAll is Open for several names. It returns each job once.
func OpenAll(ctx context.Context, client *gridclient.Client, names []string, o Options) (list []*Job, err error) {
	found, err := client.Jobs.FindJobs(ctx, names)
	for _, run := range found {
		list = append(list, Of(client, run, o))
	}
	return list, err
}

// Of is Open for a manifest that the client already has.
func Of(client *gridclient.Client, run records.Job, o Options) *Job {
	if o.Notify == nil {
		o.Notify = func(notice.Notice) {}
	}
	j := newJob(client, run, o)
	if r := run.Manifest.Rerun; r != nil {
		if original, err := client.Jobs.Store.Job(r.Of); err == nil && IsRetryOf(run, original) {
			j.original = original
		}
	}
	if !o.KeepRetry {
		j.selected = j.original
	}
	if j.original.Manifest.Reuses() && !o.Observer {
		j.reuse, j.reuseErr = loadReused(client, j.original, o.Notify)
	}
	return j
}

// IsRetryOf reports whether a manifest reruns failed units of another. It also compares their submitters, because an operator sees
// everyone's jobs, and anyone can name a job in a manifest.
func IsRetryOf(retry, original records.Job) bool {
	r, m := retry.Manifest.Rerun, original.Manifest
	return r != nil && r.Of == original.ID && r.Total == m.Units && retry.Manifest.Submitter == m.Submitter
}

// Refresh updates the client's view of the pool and of this job.
func (j *Job) Refresh(ctx context.Context) error { return j.client.Refresh(ctx, j.original) }

// Client returns the client with which the job was opened.
func (j *Job) Client() *gridclient.Client { return j.client }

// ID returns the ID of the original.
func (j *Job) ID() jobs.JobID { return j.original.ID }

// Manifest returns the original's public manifest. Use Units for the number of units.
func (j *Job) Manifest() *manifest.Manifest { return j.original.Manifest }

// Selected returns the run that the job's name selects; see Options.KeepRetry.
func (j *Job) Selected() records.Job { return j.selected }

// IsRetry reports whether a retry is selected.
func (j *Job) IsRetry() bool { return j.selected.ID != j.original.ID }

// Runs returns the original, followed by its known retries, oldest first.
func (j *Job) Runs() []records.Job { return j.runsAmong(j.client.Jobs.Store.UnarchivedJobs()) }

func (j *Job) runsAmong(known []records.Job) []records.Job {
	runs := []records.Job{j.original}
	for _, run := range known {
		if IsRetryOf(run, j.original) {
			runs = append(runs, run)
		}
	}
	return runs
}

// selectedAmong returns the runs that Status, Cancel and ChangeControl cover.
func (j *Job) selectedAmong(known []records.Job) []records.Job {
	if j.IsRetry() {
		return []records.Job{j.selected}
	}
	return j.runsAmong(known)
}

// Units returns the number of units, including reused ones.
func (j *Job) Units() uint64 { return j.original.Manifest.Units + j.Reused() }

// Reused returns the number of units whose results come from this machine's cache.
func (j *Job) Reused() uint64 {
	if j.reuse == nil {
		return 0
	}
	return j.reuse.Reused()
}

// Partial reports whether the job reuses results that are not on this machine. It then has only the units that ran, numbered from 0.
func (j *Job) Partial() bool { return j.reuse == nil && j.original.Manifest.IsSubset() }

// PartialError returns the error for a caller that needs all units of a partial job, and nil for any other job.
func (j *Job) PartialError() error {
	if !j.Partial() {
		return nil
	}
	id := j.ID().Short()
	return jobs.WithHint(
		jobs.Errorf(jobs.NotFound, "job %s ran only the units that changed, and this PC does not have the results that it reuses", id),
		"get the results where the job was submitted, submit it again, or get only the changed units with: gridctl results %s --partial -d FOLDER", id)
}

// IsOwn reports whether this login has submitted the job.
func (j *Job) IsOwn() bool { return j.original.Manifest.Submitter == j.client.ID() }

// IsHeld reports whether a person has put the job on hold.
func (j *Job) IsHeld() bool {
	original, err := j.client.Jobs.Store.Job(j.ID()) // An error means that the job has expired.
	return err == nil && original.Control().Held
}

// Ended returns the state in which the job has ended as a whole, or "" while it is live.
func (j *Job) Ended() string { return j.endOf(j.original) }

func (j *Job) endOf(run records.Job) string {
	return j.client.Progress.Ended(run.ID, run.Manifest.Expires)
}

// liveRuns returns those of the runs that have not ended.
func (j *Job) liveRuns(runs []records.Job) []records.Job {
	return slices.DeleteFunc(slices.Clone(runs), func(run records.Job) bool { return j.endOf(run) != "" })
}

// CheckReadable returns an error if the job's results cannot be read here: it is a confidential job of another login, or its list
// of reused results is damaged.
func (j *Job) CheckReadable() error {
	if j.reuseErr != nil && j.original.Manifest.IsSubset() { // Otherwise the grid has all results.
		return j.reuseErr
	}
	return j.client.Jobs.CheckReadable(j.original)
}

// Label returns the label of the job's results folder.
func (j *Job) Label() results.Job {
	return results.Job{ID: jobs.Digest(j.ID()), Name: j.original.Manifest.Name, Units: j.Units()}
}

// NumberOf returns the user's number for a unit of one of the job's runs.
func (j *Job) NumberOf(run records.Job, unit uint64) uint64 {
	if run.ID != j.original.ID {
		unit = run.Manifest.Original(unit)
	}
	return j.numberOfSubmitted(unit)
}

// numberOfSubmitted returns the user's number for a unit of the original.
func (j *Job) numberOfSubmitted(unit uint64) uint64 {
	if j.reuse == nil || unit >= uint64(len(j.reuse.Missing)) {
		return unit
	}
	return j.reuse.Missing[unit]
}

// submittedRange returns the units of the original that are among the user's units in [first, end).
func (j *Job) submittedRange(first, end uint64) (from, to uint64) {
	if j.reuse == nil {
		return first, end
	}
	return indexRange(j.reuse.Missing, first, end)
}

// indexRange returns the indexes of the values in [first, end) of an ascending list.
func indexRange(ascending []uint64, first, end uint64) (from, to uint64) {
	i, _ := slices.BinarySearch(ascending, first)
	k, _ := slices.BinarySearch(ascending, end)
	return uint64(i), uint64(k)
}
