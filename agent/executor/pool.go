package executor

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/executor/internal/host"
	"idlegrid/agent/executor/internal/integrity"
	"idlegrid/jobs"
)

// Options say how a Pool works.
type Options struct {
	Slots int    // how many units run at once; at least 1
	Cache string // folder of compiled programs, for this pool and others; made if missing
	// Background keeps the children at idle priority, CPU and disk, for work that must not be noticed.
	// Otherwise they step back behind normal work only.
	Background bool
	// Cgroup is the folder of a cgroup v2 that is ours alone, for children to be frozen in. Empty: the one that this
	// process was given, if it was and with Background. On Linux; without one signals freeze them.
	Cgroup string
	Log    *slog.Logger // nil: none
	// Environments is the folder for the installed packages of native programs. It is created if missing.
	Environments string
	// Scratch is the folder for the working files of units. Empty: the system's temporary folder.
	Scratch string
}

// errClosed is the cause of what ends because the pool was closed.
var errClosed = jobs.Errorf(jobs.Unavailable, "the executors are shut down")

// Pool runs units in up to Slots child processes. It is safe for concurrent use.
type Pool struct {
	options Options
	wasm    *wasmDriver
	native  *nativeDriver
	scratch *scratch
	group   *host.Group
	slots   *slotCounter
	ctx     context.Context
	cancel  context.CancelCauseFunc
	warned  sync.Once
	starts  sync.Mutex // held while a child starts, by who does not hold mu

	verifier integrity.Verifier // of the units' inputs
	speed    fullSpeed

	mu       sync.Mutex // guards everything below
	closed   bool
	active   sync.WaitGroup        // calls of Prepare and Run; none is added once closed
	children map[*process]struct{} // all of them
	busy     []*process            // those that load, compile or run, in the order in which they began
	running  map[*Unit]*process    // the busy ones that run a unit
	idle     []*process            // loaded children that run nothing, the newest last; at most one for each free slot
	allowed  int                   // how many of them may go on; as many as there are slots, or more: all
	changed  chan struct{}         // closed when one more may go on; nil: nobody waits for that
	spent    time.Duration         // CPU time of children that have ended
	besides  time.Duration         // of that, what was no unit's
}

// NewPool returns a Pool. It starts no process yet.
func NewPool(o Options) *Pool {
	o.Slots = max(o.Slots, 1)
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	p := &Pool{
		options: o, slots: newSlotCounter(o.Slots), ctx: ctx, cancel: cancel, children: map[*process]struct{}{}, allowed: o.Slots,
		running: map[*Unit]*process{},
	}
	p.speed.on = !o.Background
	p.group = host.OpenGroup(o.Cgroup, p.priority())
	p.scratch = &scratch{parent: o.Scratch, log: o.Log}
	p.wasm, p.native = newWasmDriver(p), newNativeDriver(p)
	return p
}

func (p *Pool) priority() host.Priority {
	if p.options.Background {
		return host.Idle
	}
	return host.Low
}

// driver is what differs between the runtimes. Slots, freezing, timeouts and accounting are the pool's.
type driver interface {
	// prepare does the work that is needed once per machine.
	prepare(ctx context.Context, prog *Program) error
	// start returns a busy child that is loaded with the program.
	start(ctx context.Context, prog *Program, frozen func(bool)) (*process, error)
	run(ctx context.Context, c *process, u *Unit) (Result, error)
}

func (p *Pool) driver(prog *Program) (driver, error) {
	switch prog.Runtime {
	case "", RuntimeWasm:
		return p.wasm, nil
	case RuntimeNative:
		return p.native, nil
	}
	return nil, jobs.Errorf(jobs.Invalid, "unknown runtime %q: expected %s or %s", prog.Runtime, RuntimeWasm, RuntimeNative)
}

// Prepare compiles the program, or installs its packages, unless that was done before on this machine. Without it the first Run does.
// The error is an *UnusableError if the program may be at fault. Clear faults of this machine are other errors.
func (p *Pool) Prepare(ctx context.Context, prog *Program) error {
	ctx, leave, err := p.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	d, err := p.driver(prog)
	if err != nil {
		return err
	}
	return d.prepare(ctx, prog)
}

// Run runs a unit as soon as a slot is free. An error is a fault of this machine, or the cause of the
// context's end; all that the unit did wrong is in the result.
func (p *Pool) Run(ctx context.Context, prog *Program, u *Unit) (Result, error) {
	ctx, leave, err := p.enter(ctx)
	if err != nil {
		return Result{}, err
	}
	defer leave()
	d, err := p.driver(prog)
	if err != nil {
		return Result{}, err
	}
	if err := p.slots.acquire(ctx, p.cores(prog)); err != nil {
		return Result{}, err
	}
	defer p.slots.release(p.cores(prog))
	c, err := p.loaded(ctx, d, prog, u.Frozen)
	if err != nil {
		return asResult(Result{}, err)
	}
	untrack := p.track(u, c)
	result, err := d.run(ctx, c, u)
	untrack()
	if result.Failure.Kind == jobs.FailureCrash && !c.usable() {
		p.options.Log.Warn("executor died", slog.String("why", result.Failure.Text))
	}
	p.put(c)
	return asResult(result, err)
}

// asResult turns an *UnusableError into the result of a failed unit.
func asResult(r Result, err error) (Result, error) {
	if unusable, ok := errors.AsType[*UnusableError](err); ok {
		return Result{Failure: unusable.Failure, Killed: unusable.Killed}, nil
	}
	return r, err
}

// cores returns how many slots a unit of the program takes. One that asks for more than there are gets all of them.
func (p *Pool) cores(prog *Program) int { return min(max(prog.Cores, 1), p.options.Slots) }

// Close ends all units and children, and returns when they have ended. Later calls of Run and Prepare, and
// those under way, return an error. Closing twice is harmless.
func (p *Pool) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.cancel(errClosed)
	p.active.Wait()
	for c := p.take(nil); c != nil; c = p.take(nil) {
		p.end(c)
	}
	p.scratch.remove()
	if err := p.group.Close(); err != nil {
		p.options.Log.Info("cannot remove the executors' cgroup", slog.Any("error", err))
	}
}

// enter makes a call known to Close, which cancels its context and waits for it to leave.
func (p *Pool) enter(ctx context.Context) (context.Context, func(), error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, nil, errClosed
	}
	p.active.Add(1)
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(p.ctx, func() { cancel(errClosed) })
	return ctx, func() {
		stop()
		cancel(nil)
		p.active.Done()
	}, nil
}

// loaded returns a busy child that can run units of the program. The caller holds a slot. What tell is told is in
// begin.
func (p *Pool) loaded(ctx context.Context, d driver, prog *Program, tell func(bool)) (*process, error) {
	if c := p.take(prog); c != nil {
		if c.program.same(prog) && c.usable() {
			if _, err := p.begin(ctx, c, c.kind, tell); err != nil {
				return nil, err
			}
			if c.usable() { // it may have been killed while it waited
				return c, nil
			}
		}
		p.end(c)
	}
	c, err := d.start(ctx, prog, tell)
	if err != nil {
		return nil, err
	}
	if c.warning != "" {
		p.warned.Do(func() { p.options.Log.Warn("executor setup", slog.String("failed", c.warning)) })
	}
	return c, nil
}

// take returns an idle child: one that is loaded with the program; else, if all slots that are not running
// have one, the oldest, to be ended; else nil. With a nil program it returns any.
func (p *Pool) take(prog *Program) *process {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.IndexFunc(p.idle, func(c *process) bool { return prog == nil || c.program.same(prog) })
	if i < 0 {
		if len(p.idle) == 0 || len(p.idle) <= p.slots.available() {
			return nil
		}
		i = 0
	}
	c := p.idle[i]
	p.idle = slices.Delete(p.idle, i, i+1)
	return c
}

// put keeps a child for the next unit, if it lives.
func (p *Pool) put(c *process) {
	if !c.usable() {
		p.end(c)
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rest(c)
	p.idle, c.idleSince = append(p.idle, c), time.Now()
}

// endIdleSandboxes ends the sandboxes that have run no unit for so long. They hold inputs and environments on the disk.
func (p *Pool) endIdleSandboxes(idleFor time.Duration) {
	var expired []*process
	p.mu.Lock()
	p.idle = slices.DeleteFunc(p.idle, func(c *process) bool {
		if !c.kind.sandbox || time.Since(c.idleSince) < idleFor {
			return false
		}
		expired = append(expired, c)
		return true
	})
	p.mu.Unlock()
	for _, c := range expired {
		p.end(c)
	}
}
