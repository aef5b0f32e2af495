package browse

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"idlegrid/coordinator/internal/submitter/gridclient/sleepers"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
)

const (
	// maxUnfinished bounds the unfinished units on a job's page.
	maxUnfinished = 20
	// listingInterval is the least time between two listings of a job, and listingTimeout bounds each.
	listingInterval = 5 * time.Second
	listingTimeout  = 3 * time.Second
)

// Unfinished is the start of the list of a job's open units.
type Unfinished struct {
	job.Unfinished
	Values  map[uint64]string // by unit, as in Failure.Parameters
	Problem string            // why the list is incomplete

	at time.Time
}

// lastUnfinished holds a job's latest list. It is never empty.
type lastUnfinished struct{ atomic.Pointer[Unfinished] }

func (*lastUnfinished) Close() error { return nil }

// Unfinished returns the longest open units of a job and its retries, which the caller must not modify. Like Find, it is meant for a
// live page.
func (r *Reader) Unfinished(ctx context.Context, id jobs.JobID) (list *Unfinished, err error) {
	ctx, cancel := context.WithTimeout(sleepers.WithoutWaking(ctx), listingTimeout)
	defer cancel()
	open := func() (*lastUnfinished, error) {
		last := &lastUnfinished{}
		last.Store(&Unfinished{})
		return last, nil
	}
	err = r.unfinished.with(ctx, id, open, func(last *lastUnfinished) error {
		if list = last.Load(); time.Since(list.at) < listingInterval {
			return nil
		}
		known := list.Values
		list = &Unfinished{Values: map[uint64]string{}}
		if err := r.withSession(ctx, id, func(s *session) error { return s.listUnfinished(ctx, list, known) }); err != nil {
			list.Problem = err.Error()
		}
		if list.at = time.Now(); !errors.Is(ctx.Err(), context.Canceled) {
			last.Store(list)
		}
		return nil
	})
	return list, err
}

// listUnfinished fetches the job's parameters, which can be large, only for a unit whose values are not known.
func (s *session) listUnfinished(ctx context.Context, list *Unfinished, known map[uint64]string) error {
	units, err := s.job.Unfinished(ctx, maxUnfinished)
	if err != nil {
		return s.unavailable(ctx, "the unfinished units", err)
	}
	list.Unfinished = units
	for _, u := range units.Units {
		values, isKnown := known[u.Number]
		if !isKnown && !s.job.Manifest().IsEncrypted() {
			parameters, err := s.loadParameters(ctx)
			if err != nil {
				return err
			}
			values = results.DescribeParameters(parameters, u.Number)
		}
		list.Values[u.Number] = values
	}
	return nil
}
