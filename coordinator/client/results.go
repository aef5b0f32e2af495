package client

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"sync"
	"time"

	"idlegrid/coordinator/internal/gridclient"
	"idlegrid/coordinator/internal/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

// streamPauseFactor limits the cost of streaming a large job: the pause after a round is this multiple of the time for its records.
const streamPauseFactor = 5

// Result is the result of one finished unit.
type Result struct {
	Unit       uint64            // counted from 0
	Parameters map[string]string // the unit's file or parameter values
	Failure    jobs.Failure      // zero if the unit is accepted
	// Outcome has the exit code, output and files. Their data can be read only until the callback returns.
	Outcome *record.OutcomeStream
}

// Results calls visit for each finished unit, one call at a time and in no particular order. An error from visit stops it and
// is returned. If an accepted result cannot be fetched, the others are visited and the error is of kind jobs.Unavailable.
func (j *Job) Results(ctx context.Context, visit func(Result) error) error {
	if err := j.client.grid.Refresh(ctx); err != nil {
		return err
	}
	return (&resultReader{job: j, visit: visit}).round(ctx)
}

// Stream is Results for a job that is still running. It visits each unit once, soon after that is accepted or has failed, and
// returns when Wait would. It keeps waiting while the grid is unreachable. Retries that are submitted meanwhile are not awaited.
func (j *Job) Stream(ctx context.Context, visit func(Result) error) error {
	g := j.client.grid
	r := &resultReader{job: j, visit: visit, visited: map[uint64]jobs.Digest{}}
	var finished uint64 // according to the stewards, at the last complete round
	var nextRound time.Time
	_, err := g.Follow(g.WithRetries(j.job)).Until(ctx, func(all []gridclient.Status) error {
		var done uint64
		for _, s := range all {
			done += s.Done()
		}
		if done == finished || time.Now().Before(nextRound) {
			return nil
		}
		// Any other error is retried, and the last round returns one that persists.
		if err := r.round(ctx); err == nil {
			finished = done
		} else if r.visitErr != nil || gridclient.IsLocalError(err) {
			return err
		}
		nextRound = time.Now().Add(streamPauseFactor * min(r.pullTime, gridclient.CallTimeout))
		return nil
	})
	if err != nil {
		return err
	}
	return r.round(ctx)
}

// resultReader passes a job's results to a callback.
type resultReader struct {
	job        *Job
	visit      func(Result) error
	parameters results.Parameters
	pullTime   time.Duration // of the last round

	mu sync.Mutex // serializes visit, and guards the fields below
	// visited has the outcome's digest of each visited unit, or zero for a failed one. nil: there is only one round.
	visited  map[uint64]jobs.Digest
	visitErr error
}

// round visits the finished units that were not visited yet.
func (r *resultReader) round(ctx context.Context) (err error) {
	g, job, began := r.job.client.grid, r.job.job, time.Now()
	err = g.Pull(ctx, job)
	if r.pullTime = time.Since(began); err == nil && r.parameters == nil {
		r.parameters, err = g.Parameters(ctx, job, nil)
	}
	if err != nil {
		return err
	}
	fetching, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	put := func(unit uint64, result *results.Result) error {
		if fetching.Err() == nil && result.Status != ledger.Open {
			if err := r.visitOnce(unit, result); err != nil {
				stop(err)
			}
		}
		return fetching.Err()
	}
	sink := gridclient.Sink{Put: put, Has: r.digestOf, Failures: true, SkipFailure: r.isVisited}
	var missing error
	err = g.EachWindow(job, nil, func(s *gridclient.Snapshot) error {
		rows, err := g.Fetch(fetching, s, sink)
		for i, row := range rows {
			if err == nil && row.Status == ledger.Failed && row.Digest.IsZero() { // It left no output.
				err = put(row.Unit, &results.Result{Status: row.Status, Failure: s.Units[i].Failure})
			}
		}
		missing = cmp.Or(missing, unavailable(slices.Values(rows)))
		return cmp.Or(context.Cause(fetching), err, g.Rule(ctx, s, rows))
	})
	return cmp.Or(err, missing)
}

func (r *resultReader) visitOnce(unit uint64, result *results.Result) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, again := r.visited[unit]; again || r.visitErr != nil {
		return r.visitErr
	}
	if r.visited != nil {
		if r.visited[unit] = result.Digest; result.Failure.Failed() {
			r.visited[unit] = jobs.Digest{}
		}
	}
	r.visitErr = r.visit(Result{Unit: unit, Parameters: byName(r.parameters, unit), Failure: result.Failure, Outcome: result.Data()})
	return r.visitErr
}

func (r *resultReader) digestOf(unit uint64) (jobs.Digest, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	digest := r.visited[unit]
	return digest, !digest.IsZero()
}

func (r *resultReader) isVisited(unit uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, visited := r.visited[unit]
	return visited
}

func byName(p results.Parameters, unit uint64) map[string]string {
	named, values := map[string]string{}, p.Values(unit)
	for i, name := range p.Columns() {
		named[name] = values[i]
	}
	return named
}

// unavailable returns an error for the first accepted unit that was not fetched.
func unavailable(rows iter.Seq[results.Row]) error {
	for row := range rows {
		if row.Unavailable() {
			return jobs.Errorf(jobs.Unavailable, "unit %d: %s", row.Unit, row.Reason)
		}
	}
	return nil
}
