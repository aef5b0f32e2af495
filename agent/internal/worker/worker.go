package worker

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"idlegrid/agent/internal/worker/checkpoints"
	"idlegrid/agent/internal/worker/link"
	"idlegrid/agent/internal/worker/loop"
	"idlegrid/agent/internal/worker/outbox"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
)

// Worker runs units until its context ends.
type Worker struct {
	o    Options
	log  *slog.Logger
	loop *loop.Loop

	wakes        chan jobs.JobID
	unresponsive chan struct{} // closed during shutdown, when the worker answers no more questions
	steps        atomic.Int64
	allotments   allotments
	upgrading    atomic.Bool
	downloading  atomic.Int64 // bytes

	// The worker's goroutine owns the remaining fields.
	stewards    *link.Stewards
	outbox      *outbox.Outbox
	checkpoints *checkpoints.Manager
	jobs        jobList
	slots       []*slot                 // in the order in which they started
	decrypted   map[*loadedProgram]*job // programs of confidential jobs whose files have yet to be removed
	preemption  *preemption             // nil: no slot is paused
	meter       meter
	awake       awakeMeter
	condition   condition
}

// condition is the state of the agent as a whole.
type condition struct {
	stopping  bool
	leaving   bool
	storeFull bool
	working   bool // as last passed to Hooks.Working

	lastStep    time.Time // by the wall clock
	slotsFullAt time.Time // when a step last left no slot free
}

// New returns a worker that has not started.
func New(o Options) *Worker {
	o.Hooks.setDefaults()
	w := &Worker{
		o: o, log: o.Log.With("component", "worker"), loop: loop.New(), jobs: newJobList(),
		wakes: make(chan jobs.JobID, 64), unresponsive: make(chan struct{}), decrypted: map[*loadedProgram]*job{},
	}
	w.allotments.current.Store(&Allotment{Slots: o.Slots})
	storage := o.Storage
	w.stewards = link.NewStewards(link.Options{
		Self: o.Author.ID, Members: o.Pool.Members, Dial: o.Pool.Dial, Local: o.Pool.Steward, Lease: o.Pool.Lease,
		Store: storage.Store, Check: o.Pool.CheckStewards, Log: w.log,
	})
	w.checkpoints = checkpoints.New(checkpoints.Options{
		Self: o.Author.ID, Key: o.Author.Key, Chain: o.Author.Chain,
		Scratch: storage.Scratch, Store: storage.Store, Dir: storage.Dir, Disk: storage.Disk, Replicator: storage.Blobs,
		Stewards: w.stewards, Loop: w.loop, Log: w.log,
		Fetch: w.fetchBlob, OnStored: func(job records.Job, bytes int64) { o.Hooks.Moved(job, 0, bytes) },
	})
	w.outbox = outbox.New(outbox.Options{
		Author: o.Author, Store: storage.Store, Dir: storage.Dir, Replicator: storage.Blobs, Rereplicate: storage.Rereplicate,
		Stewards: w.stewards, Loop: w.loop, Log: w.log,
		Delay: w.reportDelay, OnDurable: w.checkpoints.Delete, OnDiscard: w.resultsDiscarded,
	})
	return w
}

// Run works until ctx ends, and then shuts down. That takes at most three seconds, if the Runner's units end as soon as they
// are cancelled. Run may be called only once.
func (w *Worker) Run(ctx context.Context) {
	w.checkpoints.Load()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
			continue
		case <-timer.C:
		case <-w.loop.Nudges:
		case job := <-w.wakes:
			w.wakeJob(job, time.Now())
		case event := <-w.loop.Events:
			event(time.Now())
		}
		w.runWaitingEvents(ctx)
		w.steps.Add(1)
		now := time.Now()
		timer.Reset(w.step(ctx, now).Sub(now))
	}
	w.shutDown(context.WithoutCancel(ctx))
}

// runWaitingEvents runs the events that have arrived meanwhile, so that one step serves them all.
func (w *Worker) runWaitingEvents(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case event := <-w.loop.Events:
			event(time.Now())
		case job := <-w.wakes:
			w.wakeJob(job, time.Now())
		default:
			return
		}
	}
}

// Wake hints that a job is new, has changed, or has open units. It never blocks, so some of a flood of hints are lost.
// Polling makes up for those.
func (w *Worker) Wake(job jobs.JobID) {
	select {
	case w.wakes <- job:
	default:
	}
}

// Steps returns the number of steps so far. An idle worker takes few.
func (w *Worker) Steps() int64 { return w.steps.Load() }

// SetUpgrading makes the worker finish its running units and start no others, or work again. It never blocks, and may be called at
// any time.
func (w *Worker) SetUpgrading(upgrading bool) {
	w.upgrading.Store(upgrading)
	w.Wake(jobs.JobID{})
}

// SetLeaving makes the worker release its leases and request no work, or work again. Finished units are still reported.
func (w *Worker) SetLeaving(ctx context.Context, leaving bool) error {
	return w.call(ctx, func(time.Time) { w.condition.leaving = leaving })
}

// call runs an event in the worker's goroutine and waits for it.
func (w *Worker) call(ctx context.Context, event loop.Event) error {
	done := make(chan struct{})
	select {
	case w.loop.Events <- func(now time.Time) {
		defer close(done)
		event(now)
	}:
		<-done
		return nil
	case <-w.unresponsive: // The caller may be the worker's own goroutine, through a store that makes room for a last pack.
		return jobs.Errorf(jobs.Unavailable, "the worker is stopping")
	case <-ctx.Done():
		return jobs.Errorf(jobs.Unavailable, "the worker does not answer: %w", context.Cause(ctx))
	}
}
