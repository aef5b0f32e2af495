package collect

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// failureOutputTimeout is how long Delivered holds a failed unit back while its output cannot be fetched. That is never recomputed.
const failureOutputTimeout = 30 * time.Second

var errOutputMissing = errors.New("the output of a failed unit cannot be fetched now")

type roundOptions struct {
	last    bool // no more units will run, as far as is known
	mayWait bool // a later round can follow
}

// remainder describes a job after a round.
type remainder struct {
	delivered          uint64 // accepted results, in this round
	open, failed, lost uint64 // units
	unconfirmed        uint64 // see Result.Unconfirmed
	withoutOutput      uint64 // see Result.FailuresWithoutOutput
	// undelivered is the first result that is missing, and unreachable the first that a later round may be able to fetch.
	undelivered, unreachable error
}

// round gives the sink the finished units that it lacks, and updates all rows.
func (c *collector) round(ctx context.Context, o roundOptions) (left remainder, err error) {
	began, pull := time.Now(), c.job.Pull
	if c.options.RequireReports {
		pull = c.job.PullAll
	}
	err = pull(ctx)
	if c.pullTime = time.Since(began); err != nil {
		return left, err
	}
	r := Round{Rows: c.rows, Last: o.last}
	r.Parameters, r.ParametersErr = c.job.Parameters(ctx)
	if err := c.sink.Begin(r); err != nil {
		return left, err
	}
	p := &pass{collector: c, round: r, packs: map[job.Pack]bool{}}
	p.holdsFailures = o.mayWait && c.options.Until == Delivered && (c.outputMissed.IsZero() || time.Since(c.outputMissed) < failureOutputTimeout)
	if err = p.run(ctx); err == nil && c.options.Release && !o.last {
		err = c.release(ctx, p.packs)
	}
	if errors.Is(p.left.unreachable, errOutputMissing) {
		c.outputMissed = cmp.Or(c.outputMissed, began)
	} else if p.left.unreachable == nil {
		c.outputMissed = time.Time{}
	}
	p.left.delivered, r.Failed = p.delivered.Load(), err != nil
	return p.left, errors.Join(err, c.sink.End(r))
}

// pass is the walk over all units in one round.
type pass struct {
	*collector
	round         Round
	holdsFailures bool // a failed unit whose output cannot be fetched is left to a later round

	left      remainder
	delivered atomic.Uint64
	packs     map[job.Pack]bool // for release: those that the pass has seen, and that were not released yet
}

// run sets the rows of all units even after an error, so that those which the sink already has stay accepted.
func (p *pass) run(ctx context.Context) error {
	fetching, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	receiver := job.Receiver{
		Has: p.has, Fallback: p.sink.Fallback(), DefersUnconfirmed: !p.sink.WantsUnconfirmed(p.round),
		WantsFailure: func(unit uint64, status ledger.Status) bool { return p.sink.WantsFailure(p.round, unit, status) },
		Put: func(unit uint64, r *results.Result) error {
			err := context.Cause(fetching)
			if err == nil {
				err = p.sink.Put(unit, r)
			}
			if _, refused := errors.AsType[sinkError](err); refused {
				stop(err)
			} else if err == nil && !r.Failure.Failed() {
				p.delivered.Add(1)
			}
			return err
		},
	}
	var ruleErr error // It must not keep the other units from being saved.
	err := p.job.EachWindow(func(w *job.Window) error {
		rows, err := p.job.Fetch(fetching, w, receiver)
		p.rows.Set(rows...)
		for i := 0; err == nil && i < len(rows); i++ {
			err = p.inspect(&w.Units[i], rows[i], receiver)
		}
		if err != nil {
			stop(err) // The remaining windows download nothing.
		} else if ruleErr == nil && (p.round.Last || p.options.Until == Delivered) {
			ruleErr = p.job.Rule(ctx, w, p.withoutRecomputed(rows))
		}
		return nil
	})
	return cmp.Or(context.Cause(fetching), err, ruleErr)
}

// withoutRecomputed shows recomputed units as open, so that no ruling is made on them. Their earlier outcome is gone, and a ruling
// would only keep them from being recomputed again.
func (c *collector) withoutRecomputed(rows []results.Row) []results.Row {
	if len(c.recomputed) == 0 {
		return rows
	}
	rows = slices.Clone(rows)
	for i := range rows {
		if c.recomputed[rows[i].Unit] {
			rows[i].Status = ledger.Open
		}
	}
	return rows
}

// has returns the digest of an accepted result that the sink has, from an earlier round or from before.
func (p *pass) has(unit uint64) (jobs.Digest, bool) {
	if row := p.rows.At(unit); row.Status == ledger.Accepted {
		return row.Digest, true
	}
	return p.sink.Has(unit)
}

// inspect adds a unit to the remainder. It also gives the sink a failure whose output was not fetched.
func (p *pass) inspect(u *job.Unit, row results.Row, receiver job.Receiver) error {
	if pack := u.Pack(); p.options.Release && !pack.Blob.IsZero() && !p.released[pack] {
		p.packs[pack] = true
	}
	switch {
	case row.Status == ledger.Accepted && u.Unconfirmed:
		p.left.unconfirmed++
	case row.Status == ledger.Accepted:
	case row.Status == ledger.Sealed:
		p.noteUnavailable(u, row)
	case row.Status != ledger.Open:
		p.left.failed++
	case row.Unavailable():
		p.noteUnavailable(u, row)
	default:
		p.left.open++
	}
	if !u.Failure.Failed() || !row.Digest.IsZero() || !receiver.WantsFailure(row.Unit, u.Status) {
		return nil
	}
	if p.holdsFailures && !u.From.Pack.IsZero() {
		p.left.unreachable = cmp.Or(p.left.unreachable, errOutputMissing)
		return nil
	}
	missing := !u.Outcome.IsZero() && !u.From.Pack.IsZero()
	if missing && u.Status == ledger.Failed {
		p.left.withoutOutput++
	}
	return receiver.Put(row.Unit, &results.Result{Status: u.Status, Failure: u.Failure, OutputMissing: missing, Stopped: u.Stopped})
}

// noteUnavailable counts a result that was not delivered. Waiting does not help with a malformed pack, a file name that this system
// refuses, or a reused or evicted result that is gone.
func (p *pass) noteUnavailable(u *job.Unit, row results.Row) {
	err := jobs.Errorf(jobs.Unavailable, "unit %d: %s", row.Unit, row.Reason)
	p.left.undelivered = cmp.Or(p.left.undelivered, err)
	if row.Absence == results.Lost {
		p.left.lost++
		p.recomputed[row.Unit] = true
	}
	if u.Unfetched && row.Absence != results.Evicted {
		p.left.unreachable = cmp.Or(p.left.unreachable, err)
	}
}
