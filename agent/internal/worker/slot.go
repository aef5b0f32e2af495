package worker

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/worker/checkpoints"
	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/internal/worker/loop"
	"idlegrid/agent/internal/worker/outbox"
	"idlegrid/agent/internal/worker/schedule"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// errLongUnit restarts a unit that was batched, and so had no checkpoints and no check for stalls.
var errLongUnit = errors.New("it takes much longer than the job's other units")

// slot is a run and the means to supervise it. Its goroutine runs the methods in this file, except for startUnits.
type slot struct {
	*lease.Run
	shard         *shard
	job           records.Job // a copy, because the loop updates the shard's
	program       *loadedProgram
	memory        uint64 // the limit of its units
	memoryCeiling uint64 // the most that a restart could give them here
	batched       bool
	hidden        bool // its output cannot be read, because it is parked
	keptWork      keptWork
	express       *schedule.ExpressRun // nil: it overtook no other person's work

	saver     *checkpoints.Saver // nil: the unit gets no checkpoints
	activity  activity
	staging   atomic.Bool               // the unit's own files are being fetched
	execution atomic.Pointer[execution] // nil until the Runner has started a unit

	unit         atomic.Pointer[executor.Unit] // the last one that was passed to the Runner
	pausedMemory uint64                        // see schedule.Run
	measuredAt   time.Time
}

// execution is the start of a unit in the Runner.
type execution struct {
	at         time.Time     // zero once the unit has ended
	checkpoint time.Duration // see lease.Sample
}

func (sl *slot) markExecuting(u *executor.Unit) {
	started := &execution{at: time.Now()}
	if u.Resume != nil {
		started.checkpoint = u.Resume.CPU / time.Duration(sl.job.Manifest.UnitCores())
	}
	sl.execution.Store(started)
}

func (sl *slot) parked() bool { return !sl.Current().Bundle.ParkedAt().IsZero() }

// result is the end of one unit's run.
type result struct {
	executor.Result
	unit     lease.Unit
	outcome  outbox.Outcome
	staging  time.Duration // spent fetching the unit's own files
	executed bool          // it got as far as the Runner
	err      error         // the unit has no result

	outputTail string // of a unit that failed
}

// startUnits starts the first units of a shard's queue in one slot.
func (w *Worker) startUnits(ctx context.Context, start schedule.Start, now time.Time) {
	s, count := w.jobs.shard(start.Shard), start.Units
	s.starvedSince, s.starvedReleases = time.Time{}, 0
	if failure := s.job.program.failure; failure.Failed() {
		for _, u := range s.leases.Take(count) {
			w.finishUnit(s, nil, &result{Result: executor.Result{Failure: failure}, unit: u, outcome: outbox.EmptyOutcome()}, now)
		}
		w.loop.Nudge() // Failures may have released leases.
		return
	}
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(ctx)) // A shutdown asks for checkpoints before it cancels.
	sl := &slot{Run: s.leases.Start(count, cancel, now), shard: s, job: s.job.Job, program: s.job.program.ready, batched: s.batched()}
	sl.memory, sl.memoryCeiling = min(start.Memory, w.memoryLimit(s, sl.Current().Bundle.Number)), w.memorySteps(s.job).last
	if !sl.batched {
		sl.saver = w.checkpoints.NewSaver(s.checkpoints, sl.Current())
	}
	if w.preempts(s) {
		sl.express, w.preemption.express = w.preemption.express, nil
	} else {
		sl.express = w.jobs.runStarted(s.job, now)
	}
	w.slots = append(w.slots, sl)
	w.o.Hooks.Started(s.job.Job)
	w.loop.Go(func() loop.Event {
		defer cancel(nil)
		results := w.runBatch(ctx, sl)
		cancelled := ctx.Err() != nil
		return func(now time.Time) { w.slotEnded(sl, results, cancelled, now) }
	})
}

// runBatch runs a slot's units until one has no result, they have taken long or written much, or the job has ended.
func (w *Worker) runBatch(ctx context.Context, sl *slot) (results []result) {
	bytes, began := 0, time.Now().Round(0) // The wall clock ends a batch after a suspend, so that the steward is asked first.
	for {
		r := w.runUnit(ctx, sl)
		if applyStop(ctx, &r); r.err == nil {
			r.Failure = withInputNames(r.Failure, sl.program.Program)
			if isQuietExit(&r.Result) {
				r.Failure.Text = ledger.QuietExitText
			} else if r.Failure.Failed() {
				r.outputTail = outputTail(&r.Result)
			}
			r.outcome, r.err = outbox.Encode(&r.Result)
			r.Outcome.Stdout, r.Outcome.Stderr, r.Outcome.Files = nil, nil, nil // They are in the encoded outcome.
		}
		results = append(results, r)
		bytes += r.outcome.Size()
		if r.err != nil || r.Killed || r.Failure.Kind == jobs.FailureMemory || bytes >= outbox.PackBytes || time.Since(began) >= schedule.BatchTimeout ||
			!w.o.Storage.Store.IsRunnable(sl.shard.id.Job) || !sl.Advance() {
			return results
		}
	}
}

// runUnit fetches the current unit's own files and runs it.
func (w *Worker) runUnit(ctx context.Context, sl *slot) result {
	r := result{unit: sl.Current()}
	id, began := jobs.UnitID{Job: sl.shard.id.Job, Unit: r.unit.Number}, time.Now()
	sl.staging.Store(true)
	u, release, err := w.stageUnit(ctx, sl.job, sl.program, id.Unit)
	defer release()
	sl.staging.Store(false)
	r.staging = time.Since(began)
	if unusable, ok := errors.AsType[*executor.UnusableError](err); ok {
		r.Failure = unusable.Failure
	} else if r.err = err; err == nil {
		r.executed = true
		r.Result, r.err = w.execute(ctx, sl, id, u)
	}
	return r
}

func (w *Worker) execute(ctx context.Context, sl *slot, id jobs.UnitID, u *executor.Unit) (r executor.Result, err error) {
	bundle := sl.Current().Bundle
	u.Spool = true
	if w.o.Output != nil {
		var end func()
		u.Output, end = w.o.Output.Start(id)
		defer end()
	}
	u.Frozen = func(frozen bool) {
		if sl.SetFrozen(frozen, time.Now()) {
			sl.activity.reset()
			w.loop.Nudge()
		}
	}
	u.ReplacesRun = bundle.IsBackstop
	u.Started = func() {
		if sl.markExecuting(u); !sl.batched && bundle.MayRunElsewhere(time.Now()) {
			w.loop.Nudge()
		}
	}
	jobTimeout := u.Timeout
	if sl.batched {
		u.Timeout = min(jobTimeout, checkpoints.WorthSaving)
	} else {
		u.Used = sl.activity.observe
	}
	program := sl.program.Program
	if sl.job.Manifest.MemoryGrows() {
		program = new(*program)
		program.Memory, program.MemoryCeiling = sl.memory, sl.memoryCeiling
	}
	sl.unit.Store(u)
	run := func() (executor.Result, error) { return w.o.Runner.Run(ctx, program, u) }
	if sl.saver != nil {
		r, err = sl.saver.Run(ctx, u, run)
	} else {
		r, err = run()
	}
	if started := sl.execution.Load(); started != nil { // Storing the result, or fetching the next unit's files, may hang.
		sl.execution.Store(&execution{checkpoint: started.checkpoint})
	}
	switch {
	case errors.Is(context.Cause(ctx), executor.ErrStopped): // The executor reports a stop as a timeout; see applyStop.
	case r.Failure.Kind == jobs.FailureTimeout && u.Timeout < jobTimeout:
		r.Spooled.Release()
		return executor.Result{Times: r.Times}, errLongUnit
	case sl.job.Manifest.IsFinalFailure(r.Failure.Kind):
		r.Failure.Text += ", which is this grid's maximum; look for an endless loop, or use smaller units"
	case errors.Is(err, executor.ErrScratchFull):
		// As a fault of this agent it would stop the whole job here, and then on every other agent in turn. As a failure it is
		// retried on agents with more space, and names the unit if none has enough.
		r.Spooled.Release()
		return executor.Result{Times: r.Times, Failure: jobs.Failure{Kind: jobs.FailureCrash, Text: err.Error()}}, nil
	}
	return r, err
}
