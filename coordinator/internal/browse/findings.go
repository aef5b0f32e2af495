package browse

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/gridclient/sleepers"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
)

const (
	// findTimeout bounds how long agents are asked for one job's findings, including the wait for other jobs.
	findTimeout = 15 * time.Second
	// findInterval is the least time between two searches for a job whose failures increase, or could not all be read.
	findInterval = 15 * time.Second
	// findingsLife is how long findings are reused while the counts stay the same, and maxFindings for how many jobs.
	findingsLife = 10 * time.Minute
	maxFindings  = 64
)

// Counts is what the coordinator knows of a job without asking agents.
type Counts struct {
	Job     records.Job // the original
	Retries int
	Failing uint64 // units that have failed, after retries
	Settled bool   // no unit is running, and the failed ones can be retried
}

// Findings are the parts of a job's page that only agents have.
type Findings struct {
	Inputs   []manifest.Input // nil if there are none, or they are not known
	Failures []Failure        // the first few
	Retry    string           // the command that reruns the failed units of a settled job; empty if it is not known
	Problems []string         // why parts are missing

	at      time.Time
	counts  Counts
	partial bool // another search may find more
}

// lastFindings holds a job's latest findings. It is never empty.
type lastFindings struct{ atomic.Pointer[Findings] }

func (*lastFindings) Close() error { return nil }

// current reports whether the findings can still be shown without another search.
func (f *Findings) current(now Counts) bool {
	if f.at.IsZero() || f.superseded(now) {
		return false
	}
	return f.counts.Failing == now.Failing && !f.partial || time.Since(f.at) < findInterval
}

// superseded reports whether the failures or the retry command may no longer be right.
func (f *Findings) superseded(now Counts) bool {
	return now.Retries != f.counts.Retries || now.Settled != f.counts.Settled || now.Failing < f.counts.Failing
}

func (f *Findings) addProblem(err error) {
	f.partial, f.Problems = true, append(f.Problems, err.Error())
}

// Find returns a job's inputs and its first failures, which the caller must not modify. It is meant for a live page: it reuses
// earlier findings, searches for one job at a time, and never wakes a PC.
func (r *Reader) Find(ctx context.Context, counts Counts) (found *Findings, err error) {
	ctx, cancel := context.WithTimeout(sleepers.WithoutWaking(ctx), findTimeout)
	defer cancel()
	open := func() (*lastFindings, error) {
		last := &lastFindings{}
		last.Store(&Findings{})
		return last, nil
	}
	err = r.findings.with(ctx, counts.Job.ID, open, func(last *lastFindings) (err error) {
		if found = last.Load(); found.current(counts) {
			return nil
		}
		select {
		case r.searching <- struct{}{}:
			defer func() { <-r.searching }()
		case <-ctx.Done():
			if found.superseded(counts) {
				found = &Findings{Inputs: found.Inputs}
			}
			return nil // The page's next update tries again.
		}
		if found = last.Load(); found.current(counts) {
			return nil
		}
		if found, err = r.search(ctx, counts, found); err == nil && !errors.Is(ctx.Err(), context.Canceled) {
			last.Store(found)
		}
		return err
	})
	return found, err
}

// search uses a client without any records, because only a job with retries needs them.
func (r *Reader) search(ctx context.Context, counts Counts, previous *Findings) (f *Findings, err error) {
	client, err := r.connect()
	if err != nil {
		return nil, err
	}
	s := &session{client: client, job: job.Of(client, counts.Job, job.Options{Observer: true}), log: r.log.With("job", counts.Job.ID.Short())}
	defer func() { err = errors.Join(err, s.Close()) }()
	f = &Findings{Inputs: previous.Inputs, at: time.Now(), counts: counts}
	if f.Inputs == nil && !counts.Job.Manifest.IsEncrypted() {
		switch contents, err := listInputs(counts.Job.Manifest, s.smallBlobs(ctx)); {
		case jobs.KindOf(err) == jobs.Invalid:
			return nil, err
		case err != nil:
			f.addProblem(err)
		default:
			f.Inputs = slices.Collect(contents.AllInputs())
		}
	}
	var failed []numberedUnit
	switch {
	case counts.Failing == 0:
		return f, nil
	case counts.Retries == 0:
		failed, err = r.failedByStewards(ctx, s, &counts.Job)
	default: // Stewards know only one run each.
		err = r.withSession(ctx, counts.Job.ID, func(s *session) (err error) {
			failed, err = r.failedByReports(ctx, s, 0, int(min(counts.Failing, maxFailures)))
			return err
		})
	}
	if err != nil {
		f.addProblem(err)
	}
	// The coordinator's counts may be ahead of the stewards that answered, or behind them.
	f.partial = f.partial || uint64(len(failed)) != min(counts.Failing, maxFailures)
	s.describeFailures(ctx, failed, f, previous)
	if counts.Settled {
		f.Retry = r.retryCommand(ctx, counts)
		f.partial = f.partial || f.Retry == ""
	}
	return f, nil
}

// smallBlobs returns the function with which package plan reads the job's input list.
func (s *session) smallBlobs(ctx context.Context) plan.ReadBlob {
	const subject = "the job's input list"
	read := s.client.Files.BlobReader(ctx, s.job.ID())
	return func(b jobs.Blob) ([]byte, error) {
		if b.Size > maxPack {
			return nil, fmt.Errorf("%s is too large to show", subject)
		}
		data, err := read(b)
		return data, s.unavailable(ctx, subject, err)
	}
}

// listInputs returns a job's files or, if they are too many to keep in memory for each job, the blobs that hold them.
func listInputs(m *manifest.Manifest, read plan.ReadBlob) (*plan.Contents, error) {
	isLargeIndex := func(in manifest.Input) bool {
		return in.Role == manifest.RoleIndex && in.Blob.Size > manifest.MaxInputList/2
	}
	contents, err := plan.List(m, read)
	if err != nil || !m.IsPacked() || slices.ContainsFunc(contents.Listed, isLargeIndex) {
		return contents, err
	}
	return plan.ListFiles(m, read)
}
