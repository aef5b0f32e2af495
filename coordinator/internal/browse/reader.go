// Package browse reads the results of jobs for the web UI: failures, pages of units, single units, and whole jobs as a table or a
// zip file. It uses the same client code as gridctl, with the coordinator's identity.
//
// It checks no permissions, so the caller must. It never seals a job or rules on its outcomes. Its errors name no agent,
// because the web UI does not show which machine ran a unit; the details go to the log.
package browse

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// sessionLife is how long a job's verified reports and its parameters are reused. Every request still pulls new reports.
	sessionLife = time.Minute
	// unitLife is how long a fetched unit is reused, so that a page and its images need only one transfer.
	unitLife = 10 * time.Second
	// maxCached bounds the sessions, and the units, that are kept for reuse.
	maxCached = 4
)

// Reader reads results from the agents. Its methods may be called concurrently.
type Reader struct {
	connect    func() (*gridclient.Client, error)
	shards     func(records.Job) ([]*gridv1.SummaryReply, error)
	log        *slog.Logger
	sessions   *cache[jobs.JobID, *session]
	units      *cache[jobs.UnitID, *Unit]
	lists      *cache[listKey, cachedList]
	findings   *cache[jobs.JobID, *lastFindings]
	unfinished *cache[jobs.JobID, *lastUnfinished]

	searching chan struct{} // holds a token while Find asks agents
}

// New returns a reader that calls connect whenever it needs a client with an empty store. shards returns the last known counts
// of a run's shards.
func New(connect func() (*gridclient.Client, error), shards func(records.Job) ([]*gridv1.SummaryReply, error), log *slog.Logger) *Reader {
	return &Reader{
		connect: connect, shards: shards, log: log,
		sessions:   newCache[jobs.JobID, *session](sessionLife, maxCached, log),
		units:      newCache[jobs.UnitID, *Unit](unitLife, maxCached, log),
		lists:      newCache[listKey, cachedList](listLife, maxLists, log),
		findings:   newCache[jobs.JobID, *lastFindings](findingsLife, maxFindings, log),
		unfinished: newCache[jobs.JobID, *lastUnfinished](findingsLife, maxFindings, log),

		searching: make(chan struct{}, 1),
	}
}

// Close waits for running calls, whose contexts must have been cancelled, and deletes all temporary files.
func (r *Reader) Close() {
	r.unfinished.close()
	r.findings.close()
	r.lists.close()
	r.units.close()
	r.sessions.close()
}

// session is a client that is used for one job.
type session struct {
	client *gridclient.Client
	job    *job.Job // nil until the job is found
	log    *slog.Logger
}

func (s *session) Close() error { return s.client.Close() }

// withJob is withSession for reading results, which refuses a confidential job.
func (r *Reader) withJob(ctx context.Context, id jobs.JobID, use func(*session) error) error {
	return r.withSession(ctx, id, func(s *session) error {
		if s.job.Manifest().IsEncrypted() {
			return jobs.WithHint(jobs.Errorf(jobs.Denied, "the job is confidential, so the web UI cannot show its units or results"),
				"The coordinator has no key for it. Its submitter gets them with: gridctl results %s", id.Short())
		}
		return use(s)
	})
}

// withSession calls use with the job's session, after the job's retries and rulings have been updated.
func (r *Reader) withSession(ctx context.Context, id jobs.JobID, use func(*session) error) error {
	opened := false
	open := func() (*session, error) {
		opened = true
		return r.openSession(ctx, id)
	}
	return r.sessions.with(ctx, id, open, func(s *session) error {
		if !opened {
			if err := s.client.Jobs.RefreshJobs(ctx, s.job.Selected()); err != nil {
				return s.unavailable(ctx, "the job's records", err)
			}
		}
		return use(s)
	})
}

func (r *Reader) openSession(ctx context.Context, id jobs.JobID) (*session, error) {
	client, err := r.connect()
	if err != nil {
		return nil, err
	}
	s := &session{client: client, log: r.log.With("job", id.Short())}
	if err := s.open(ctx, id); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *session) open(ctx context.Context, id jobs.JobID) error {
	if err := s.client.Jobs.LoadNamed(ctx, id.String()); err != nil {
		return s.unavailable(ctx, "the job's records", err)
	}
	run, err := s.client.Jobs.Store.Job(id)
	if err == nil {
		s.job = job.Of(s.client, run, job.Options{Observer: true})
	}
	return err
}

// window returns the current state of the units in [first, end), which must start at a unit of the job.
func (s *session) window(ctx context.Context, first, end uint64) (*job.Window, error) {
	if first >= s.job.Units() {
		return nil, jobs.Errorf(jobs.NotFound, "the job has no unit %d: its units are numbered from 0 to %d", first, s.job.Units()-1)
	}
	end = min(end, s.job.Units())
	if err := s.job.PullRange(ctx, first, end); err != nil {
		return nil, s.unavailable(ctx, "the job's records", err)
	}
	return s.job.Window(first, end)
}

func (s *session) loadParameters(ctx context.Context) (results.Parameters, error) {
	parameters, err := s.job.Parameters(ctx)
	return parameters, s.unavailable(ctx, "the units' parameters", err)
}

// ended returns "sealed", "cancelled" or "expired", or "" for a job whose results the agents still have to keep.
func (s *session) ended() string {
	if s.job == nil {
		return ""
	}
	return s.job.Ended()
}

// unavailable logs why something could not be fetched, and returns an error for the user. It returns nil if cause is nil.
func (s *session) unavailable(ctx context.Context, subject string, cause error) error {
	switch {
	case cause == nil:
		return nil
	case errors.Is(ctx.Err(), context.Canceled): // The browser has disconnected.
		return context.Cause(ctx)
	}
	s.log.Info("cannot fetch results for the web UI", "subject", subject, "err", cause)
	if errors.Is(cause, progress.ErrKeepersOff) {
		return progress.ErrKeepersOff
	}
	if state := s.ended(); state != "" {
		return errGone(subject, state)
	}
	return jobs.WithHint(jobs.Errorf(jobs.Unavailable, "cannot fetch %s from the agents", subject),
		"The machines with a copy may be offline: try again later. Agents may also delete results that gridctl has already saved.")
}

// errGone is the error for data of a job that has ended.
func errGone(subject, state string) error {
	return jobs.WithHint(jobs.Errorf(jobs.Expired, "the grid no longer has %s: the job is %s, and agents delete its results an hour later", subject, state),
		"If gridctl fetched the results, they are in its results folder.")
}
