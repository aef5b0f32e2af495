// Package collect moves the finished units of a job into a Sink, once or until the job has ended.
//
// Run is the only loop that does so. It works in rounds: each pulls the job's reports, fetches the results that the sink lacks, and
// gives every unit a row. The polls of package job tell it when another round is worthwhile. The unit of a lost result is open
// again, and a later round fetches it; see reopenTimeout for the exception. If new stewards lack the reports of collected results, Run
// gives them its copies (restore.go).
//
// The sinks are a results folder (Folder), a callback that sees each unit once (Visitor), and a plain function (Func).
package collect

import (
	"cmp"
	"context"
	"errors"
	"time"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

// reopenTimeout is how long Finished waits for the stewards to reopen the unit of a lost result. They do not if the unit has another
// run, which may be unreachable, or differ from the outcome that a ruling has fixed.
const reopenTimeout = 2 * time.Minute

// Until says when Run returns.
type Until int

const (
	// Now collects the units that are finished now.
	Now Until = iota
	// Finished waits until no more units will run, also for lost results to be recomputed. It leaves out results that cannot be
	// fetched then, unless the whole grid is unreachable.
	Finished
	// Delivered is Finished, but notices each finished unit promptly, and keeps waiting for results that cannot be fetched.
	Delivered
)

// Options control Run. All fields are optional.
type Options struct {
	Until Until
	// AtEnd makes no round while the job runs, for a sink that has no use for early results.
	AtEnd bool
	// RequireReports fails instead of showing finished units as open while their reports are on absent PCs. It protects earlier
	// output from being replaced by less.
	RequireReports bool
	// Release allows agents to delete large results once a Folder has them on disk, before the job is sealed. A job's results can
	// then exceed the pool's storage, but the folder may hold the only copy.
	Release bool
	// Notify receives notes for the user.
	Notify func(notice.Notice)
	// OnStatus receives the job's status during the wait, one call at a time and also while a round is under way. It sees a status
	// that is over before the round that follows it.
	OnStatus func(context.Context, job.Status)
}

// Result describes a job after the last round.
type Result struct {
	Rows *results.Rows
	// State is done, incomplete or held, or the state in which the job has ended. It is running if units are still open.
	State string
	// Undelivered describes the first result that exists or existed, and that the sink did not get. It is of kind jobs.Unavailable.
	Undelivered error
	// FailuresWithoutOutput counts the failed units whose output the sink wanted in the last round, and did not get.
	FailuresWithoutOutput uint64
	// Unconfirmed counts the accepted units that come from the sink's results folder, and that no report on the grid confirms.
	Unconfirmed uint64
}

// UnconfirmedNotice returns the message for a result with unconfirmed units.
func (r Result) UnconfirmedNotice() notice.Notice {
	return notice.Infof("keeping the saved results of %s, which the PCs that are in reach cannot confirm", program.Count(r.Unconfirmed, "unit"))
}

// collector is one call of Run.
type collector struct {
	job     *job.Job
	sink    Sink
	options Options
	rows    *results.Rows

	pullTime     time.Duration   // of the last round
	outputMissed time.Time       // since when a failed unit's output cannot be fetched; zero if none is missing
	lostSince    time.Time       // since when results are lost although no unit runs; zero otherwise
	recomputed   map[uint64]bool // units whose result was lost
	released     map[job.Pack]bool
	lastNote     string
	accepted     uint64         // the results that the sink had after the last complete round
	stewards     []jobs.AgentID // see restoreReports
}

// Run collects a job's results. Results that are missing are no error; see Result.
func Run(ctx context.Context, j *job.Job, sink Sink, o Options) (_ Result, err error) {
	if err := j.CheckReadable(); err != nil {
		return Result{}, err
	}
	defer func() {
		if refused, ok := errors.AsType[sinkError](err); ok {
			err = refused.error // The caller may compare it with its own.
		}
	}()
	c := &collector{job: j, sink: sink, options: o, rows: results.NewRows(j.Units()), released: map[job.Pack]bool{}, recomputed: map[uint64]bool{}}
	if o.Until != Now {
		return c.follow(ctx)
	}
	left, err := c.round(ctx, roundOptions{last: true})
	return c.result(left, false), err
}

// follow makes rounds until the job has ended and nothing is left to wait for.
func (c *collector) follow(ctx context.Context) (Result, error) {
	if _, _, err := c.job.Client().Jobs.Store.Sweep(time.Now()); err != nil { // A long-lived client must forget expired jobs.
		return Result{}, err
	}
	prompt := c.options.Until == Delivered
	polls := c.job.Subscribe(prompt)
	defer polls.Close()
	observer := startObserver(ctx, c.job, prompt, c.options.OnStatus)
	defer observer.stop()
	pace := newPace(c.job.Units(), prompt)
	for {
		var status job.Status
		select {
		case <-ctx.Done():
			return Result{}, context.Cause(ctx)
		case poll := <-polls.Polls:
			if poll.Refusal != nil {
				return Result{}, poll.Refusal
			}
			status = polls.Status(poll)
		}
		c.restoreReports(ctx, status)
		now := jobState{finished: status.Done(), over: status.Runs.Over(), ended: c.job.Ended() != ""}
		if now.over {
			observer.show(status)
		}
		if c.options.AtEnd && !now.over || status.Runs.Unreachable && !now.ended || !pace.due(now) {
			continue
		}
		left, err := c.round(ctx, roundOptions{last: now.over || now.ended, mayWait: !now.ended})
		if now.over && !now.ended && c.wasCutOff(ctx, left, err) {
			now.over = false // The last round is repeated, as if the job were still running.
		}
		if err := c.checkRound(ctx, now, err); err != nil {
			return Result{}, err
		}
		if err == nil {
			c.accepted = c.rows.Len() - left.open - left.failed
		}
		left.unreachable = cmp.Or(err, left.unreachable)
		if c.lostSince = cmp.Or(c.lostSince, time.Now()); !now.over || left.lost == 0 || left.delivered > 0 {
			c.lostSince = time.Time{}
		}
		if held := status.State == progress.StateHeld; c.isFinal(now, held, left) {
			return c.result(left, held), nil
		}
		c.noteDelay(left)
		polls.Reopened()
		behind := left.unreachable != nil || now.over || c.rows.Len()-left.open < now.finished
		pace.after(now, behind, left.delivered > 0, c.pullTime)
	}
}

// wasCutOff reports whether a round has missed something while no peer answers at all. Such a round must not end a wait, because
// the results' holders may well be on.
func (c *collector) wasCutOff(ctx context.Context, left remainder, err error) bool {
	return (err != nil || left.unreachable != nil || left.withoutOutput > 0) && !c.job.Client().IsReachable(ctx)
}

// checkRound returns the error of a round if that ends the wait. Other errors are left to a later round.
func (c *collector) checkRound(ctx context.Context, now jobState, err error) error {
	_, refused := errors.AsType[sinkError](err)
	switch local := err != nil && connection.IsLocalError(err); {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case refused, errors.Is(err, progress.ErrKeepersOff), local && c.options.Until == Delivered, c.options.Until == Finished && (now.over || now.ended):
		return err
	case local:
		c.note("cannot save results yet: " + err.Error())
	}
	return nil
}

// isFinal reports whether a further round could deliver nothing more.
func (c *collector) isFinal(now jobState, held bool, left remainder) bool {
	switch {
	case now.ended:
		return true
	case c.options.Until == Delivered:
		return left.unreachable == nil && (left.open == 0 || now.over && held)
	}
	// The stewards' counts may be older than the round, in which a lost result has reopened its unit.
	recomputing := left.lost > 0 && (c.lostSince.IsZero() || time.Since(c.lostSince) < reopenTimeout)
	return now.over && (left.open == 0 && !recomputing || held)
}

func (c *collector) result(left remainder, held bool) Result {
	r := Result{Rows: c.rows, State: c.job.Ended(), Undelivered: left.undelivered, FailuresWithoutOutput: left.withoutOutput, Unconfirmed: left.unconfirmed}
	switch {
	case r.State != "":
		r.Undelivered = cmp.Or(r.Undelivered, left.unreachable)
	case left.open > 0 && held:
		r.State = progress.StateHeld
	case left.open > 0:
		r.State = progress.StateRunning
	case left.failed > 0:
		r.State = progress.StateIncomplete
	default:
		r.State = progress.StateDone
	}
	return r
}

// noteDelay tells the user why results are late.
func (c *collector) noteDelay(left remainder) {
	switch {
	case left.unreachable != nil && c.options.Until == Delivered && !errors.Is(left.unreachable, errOutputMissing):
		c.note("waiting for results that cannot be fetched now: " + left.unreachable.Error())
	case left.lost > 0:
		c.note("recomputing " + program.Count(left.lost, "unit") + ": all copies of the results are damaged or lost")
	}
}

// note passes a message on, unless it is the previous one.
func (c *collector) note(message string) {
	if message != c.lastNote && c.options.Notify != nil {
		c.lastNote = message
		c.options.Notify(notice.Infof("%s", message))
	}
}
