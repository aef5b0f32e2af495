package worker

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/stage"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// start runs units of one shard in a slot.
func (w *Worker) start(ctx context.Context, tasks []task, p *program, now time.Time) {
	if p.failure.Failed() {
		for _, t := range tasks {
			none := record.Outcome{}
			w.endedWith(t, result{Result: executor.Result{Failure: p.failure}, outcome: outcomeInMemory(none.Encode())}, now)
		}
		return
	}
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(ctx)) // stop cancels it, with a cause
	r := &run{shard: tasks[0].bundle.shard, program: p, since: now, cancel: cancel, ahead: make(chan task, len(tasks))}
	r.current.Store(&tasks[0])
	if !r.shard.brief(p) {
		r.saver, r.watch = w.saver(tasks[0], now), &watch{}
	}
	for _, t := range tasks {
		r.ahead <- t
	}
	close(r.ahead)
	w.running[r] = struct{}{}
	if w.o.Started != nil {
		w.o.Started(r.shard.job)
	}
	ready := p.ready
	w.spawn(func() event {
		defer cancel(nil)
		ran := w.work(ctx, r, ready)
		stopped := ctx.Err() != nil
		return func(now time.Time) {
			delete(w.running, r)
			if r.saver != nil {
				r.saver.end()
			}
			w.ran(r, ran, stopped, now)
		}
	})
}

// result is what became of a unit.
type result struct {
	task
	executor.Result
	lineage record.Lineage // from where it went on
	kept    time.Duration  // CPU time of the unit at the newest checkpoint of this run; 0: it left none
	staging time.Duration  // spent fetching the unit's own files
	outcome encodedOutcome
	err     error // it was not run, or not to its end
}

// errLong is why a unit is begun anew.
var errLong = errors.New("it takes long, and was run as a brief one, which is neither saved nor watched")

// work runs a slot's units, until one cannot be run, they take long or leave
// much, or the job is over.
func (w *Worker) work(ctx context.Context, r *run, ready *stage.Job) (ran []result) {
	size, began := 0, time.Now().Round(0) // by the wall clock: after a sleep a steward is asked first
	for t := range r.ahead {
		r.current.Store(&t)
		got := w.runUnit(ctx, r, ready, t)
		if got.err == nil {
			got.Failure = withInputs(got.Failure, ready.Program)
			got.outcome, got.err = encodeOutcome(&got.Result)
			got.Outcome = record.Outcome{} // its bytes are in outcome
		}
		ran = append(ran, got)
		size += got.outcome.size()
		if got.err != nil || got.Killed || size >= flushBytes || time.Since(began) >= sliceLong || w.o.Runnable(r.shard.id.Job) != nil {
			break
		}
	}
	return ran
}

// runUnit fetches a unit's own files and runs it.
func (w *Worker) runUnit(ctx context.Context, r *run, ready *stage.Job, t task) result {
	began := time.Now()
	defer w.pinUnitFiles(r.shard.id.Job, ready.Plan, t.unit)()
	r.staging.Store(true)
	u, err := ready.Unit(ctx, t.unit)
	r.staging.Store(false)
	got := result{task: t, err: err, staging: time.Since(began)}
	if unusable, ok := errors.AsType[*executor.UnusableError](err); ok {
		got.Failure, got.err = unusable.Failure, nil
	}
	if err != nil {
		return got
	}
	u.Spool = true
	if w.o.Output != nil {
		var end func()
		u.Output, end = w.o.Output.Start(jobs.UnitID{Job: r.shard.id.Job, Unit: t.unit})
		defer end()
	}
	u.Frozen = func(frozen bool) { w.told(r, frozen) }
	if r.watch != nil {
		u.Used = r.watch.used
	} else {
		u.Timeout = min(u.Timeout, worthSaving)
	}
	if r.saver != nil {
		got.Result, got.err = r.saver.run(ctx, ready.Program, u)
		got.lineage = r.saver.lineage
	} else {
		got.Result, got.err = w.o.Runner.Run(ctx, ready.Program, u)
	}
	if got.Failure.Kind == jobs.FailureTimeout && u.Timeout < r.shard.job.Manifest.Timeout {
		got.Spooled.Release()
		got.Result, got.err = executor.Result{Times: got.Times}, errLong
	}
	return got
}

// runtime names the runtime of a job's units, for reports and checkpoints.
func (w *Worker) runtime(m *manifest.Manifest) string {
	if m.IsNative() {
		return executor.NativeRuntime()
	}
	return w.o.Runtime
}

// ran takes what became of a slot's units. Those that were not run wait for a slot again.
func (w *Worker) ran(r *run, ran []result, stopped bool, now time.Time) {
	left := r.left()
	var fault error
	for _, got := range ran {
		w.charge(r, got.Times, now)
		if got.Killed && !w.blames(r, got.task) {
			got.err = errKilled
		}
		if got.err != nil || got.bundle.dropped {
			got.Spooled.Release()
			w.lose(r, got.Times.CPU)
			if w.o.Interrupted != nil {
				w.o.Interrupted(r.shard.job, got.Times.CPU, got.Memory)
			}
		}
		switch {
		case got.bundle.dropped:
		case got.err == nil:
			if r.saver != nil {
				r.saver.over = true
				got.kept = r.saver.kept()
			}
			if r.program.unit == 0 {
				w.log.Debug("first unit ended", "job", r.shard.id.Job)
			}
			r.program.measure(got.staging + got.Times.Wall)
			w.endedWith(got.task, got, now)
		case errors.Is(got.err, errLong):
			w.log.Info("restarting a unit", "unit", jobs.UnitID{Job: r.shard.id.Job, Unit: got.unit}, "why", got.err)
			r.program.mixed = true
			left = slices.Insert(left, 0, got.task)
		case errors.Is(got.err, executor.ErrDropped):
			w.dropped(got.task, now)
		case errors.Is(got.err, errKilled):
			w.killed(got, now)
		case stopped:
			left = slices.Insert(left, 0, got.task) // another unit was to be stopped, and had just ended
		default:
			fault = got.err
		}
	}
	w.requeue(r.shard, left)
	if fault != nil {
		w.fault(r.shard.id.Job, "cannot run a unit", fault, now)
	}
}

// measure takes a unit's time into the moving average, which is never zero then.
func (p *program) measure(wall time.Duration) {
	if p.unit == 0 {
		p.unit = wall
	}
	p.unit = max(time.Microsecond, p.unit+(wall-p.unit)/8)
}

func (w *Worker) endedWith(t task, r result, now time.Time) {
	if r.kept > 0 {
		if t.bundle.ended.kept == nil {
			t.bundle.ended.kept = map[uint64]time.Duration{}
		}
		t.bundle.ended.kept[t.unit] = r.kept
	}
	w.ended(t.bundle, record.UnitReport{
		Unit: t.unit, Outcome: r.outcome.digest, Failure: r.Failure, Times: r.Times, Lineage: r.lineage,
	}, r.outcome, now)
	w.reportEarly(t.bundle, r.Failure.Failed(), now)
	if w.o.Ended != nil {
		w.o.Ended(Ended{Job: t.bundle.shard.job, Unit: t.unit, Times: r.Times, Failure: r.Failure, Memory: r.Memory, Bytes: r.outcome.size()})
	}
	if r.Failure.Failed() {
		w.log.Info("unit failed", "unit", jobs.UnitID{Job: t.bundle.shard.id.Job, Unit: t.unit}, "failure", firstLine(r.Failure.String()))
	}
}

func firstLine(s string) string {
	line, _, _ := bytes.Cut([]byte(s), []byte("\n"))
	return string(line[:min(len(line), 200)])
}
