package worker

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/liveoutput"
	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/internal/workertest"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// rig runs a real worker with one slot in virtual time. It is also the worker's steward, Runner and network.
type rig struct {
	*Worker
	Blobs
	t     *testing.T
	agent *workertest.Agent
	stop  func() // shuts the worker down, and waits for that

	// A test sets these before it submits a job.
	unit    func(number uint64, u *executor.Unit) (time.Duration, executor.Result, error)
	prepare func(context.Context) error
	fetch   func(context.Context) error
	trial   bool

	limit atomic.Int64 // of the network

	mu       sync.Mutex // guards the fields below
	requests []*gridv1.ExchangeRequest
	drop     []*gridv1.Run
	copies   []*gridv1.Run
	withhold bool
	silent   bool

	saved, copied time.Duration // the sums of the hooks Kept and Copied
	checkpointed  time.Duration // the sum of the hook Checkpointed
	started       []uint64
	frozen        bool
	freeze        func(bool) // of the running unit
	thawed        chan struct{}
	limits        []uint64 // passed to EvictFrozen
	working       []bool
}

func withRig(t *testing.T, test func(*rig)) {
	t.Helper()
	withScratchRig(t, "", test)
}

// withScratchRig is withRig with a scratch folder, without which units get no checkpoints.
func withScratchRig(t *testing.T, scratch string, test func(*rig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		a := workertest.New(t)
		r := &rig{t: t, agent: a, Blobs: blobs.NewClient(a.Dir, nil, a.Self.Key), thawed: make(chan struct{}, 1)}
		r.unit, r.prepare = takes(time.Minute), func(context.Context) error { return nil }
		started := time.Now()
		r.Worker = New(Options{
			Slots: 1, Author: Author{ID: a.Self.ID(), Key: a.Self.Key, Chain: a.Chain, Platform: "p"},
			Storage: Storage{Store: a.Store, Dir: a.Dir, Blobs: r, Disk: a.Disk.Err, NetworkRate: r.limit.Load, Scratch: scratch},
			Pool:    Pool{Members: a.Members, Steward: r},
			Runner:  runner{r}, Output: liveoutput.NewBoard(false), Runtime: "r", Log: a.Log, Overhead: func() time.Duration { return time.Since(time.Unix(0, 0)) / 100 },
			KeptAwake: func() time.Duration { return time.Since(started) },
			Hooks: Hooks{
				Working:      func(yes bool) { r.locked(func() { r.working = append(r.working, yes) }) },
				Checkpointed: func(d time.Duration) { r.locked(func() { r.checkpointed += d }) },
				Kept:         func(d time.Duration) { r.locked(func() { r.saved += d }) }, Copied: func(d time.Duration) { r.locked(func() { r.copied += d }) },
			},
		})
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { r.Run(ctx) })
		r.stop = func() {
			stop()
			running.Wait()
		}
		defer r.stop()
		test(r)
	})
}

func takes(d time.Duration) func(uint64, *executor.Unit) (time.Duration, executor.Result, error) {
	return func(uint64, *executor.Unit) (time.Duration, executor.Result, error) { return d, executor.Result{}, nil }
}

func (r *rig) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *rig) submit(units uint64, changes ...func(*manifest.Manifest)) records.Job {
	return r.submitAs("alice", units, changes...)
}

func (r *rig) submitAs(person string, units uint64, changes ...func(*manifest.Manifest)) records.Job {
	job := r.agent.Submit(person, units, changes...)
	r.Wake(job.ID)
	return job
}

func (r *rig) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (r *rig) offer(o Allotment) {
	r.agent.Must(r.SetAllotment(o))
	r.pass(time.Second)
}

func (r *rig) current() Status {
	s, err := r.Status(r.t.Context())
	r.agent.Must(err)
	return s
}

func (r *rig) obstaclesOf(job records.Job) Obstacles {
	found, err := r.Obstacles(r.t.Context(), []jobs.JobID{job.ID})
	r.agent.Must(err)
	return found[0]
}

func (r *rig) counts(job records.Job) (c ledger.Counts) {
	r.agent.Must(r.agent.Store.WithLedger(jobs.ShardID{Job: job.ID}, func(l *ledger.Ledger) { c = l.Counts(time.Now()) }))
	return c
}

// reportedCPU returns the CPU time that the job's ledger has for a use.
func (r *rig) reportedCPU(job records.Job, use ledger.Use) (cpu time.Duration) {
	r.agent.Must(r.agent.Store.WithLedger(jobs.ShardID{Job: job.ID}, func(l *ledger.Ledger) {
		for _, hour := range l.Account() {
			cpu += time.Duration(hour.CPU[use]) * time.Microsecond
		}
	}))
	return cpu
}

func (r *rig) starts() (units []uint64) {
	r.locked(func() { units = slices.Clone(r.started) })
	return units
}

func (r *rig) sent() (requests []*gridv1.ExchangeRequest) {
	r.locked(func() { requests = slices.Clone(r.requests) })
	return requests
}

func (r *rig) lastHeld() []uint64 { return lease.Numbers(r.sent()[len(r.sent())-1].GetHeld()) }

func (r *rig) expectIdle(prefix string) {
	r.t.Helper()
	if idle := r.current().Idle; len(idle) != 1 || !strings.HasPrefix(idle[0], prefix) {
		r.t.Errorf("idle because of %q, expected %q", idle, prefix)
	}
}

// Local grants the first open bundle that the worker does not hold.
func (r *rig) Local(req *gridv1.ExchangeRequest) (*gridv1.ExchangeReply, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	scope, err := records.ScopeFromProto(req.GetShard())
	if err != nil || r.silent {
		return nil, errors.Join(err, errors.New("no route"))
	}
	r.requests = append(r.requests, req)
	reply, now := &gridv1.ExchangeReply{AgainMs: 15_000, Drop: r.drop, Copies: r.copies}, time.Now()
	r.withhold = r.withhold || len(req.GetFailedTrials()) > 0
	return reply, r.agent.Store.WithLedger(scope.Shard, func(l *ledger.Ledger) {
		reply.Open = l.Counts(now).Open
		b, open := l.NextOpen(0, now)
		for open && slices.Contains(lease.Numbers(req.GetHeld()), b) {
			b, open = l.NextOpen(b+1, now)
		}
		if open && req.GetSlots() > 0 && !r.withhold {
			reply.Lend = []*gridv1.Run{{First: b, Count: 1, Attempt: l.Attempt(b), Trial: r.trial}}
		}
	})
}

func (r *rig) Place(context.Context, blobs.Claim, jobs.Blob, []peer.Member) ([]record.Envelope, error) {
	return nil, nil
}

func (r *rig) Fetch(ctx context.Context, claim blobs.Claim, b jobs.Blob, _ []peer.Member) error {
	if err := r.fetch(ctx); err != nil {
		return err
	}
	return r.agent.Dir.Put(claim, b, strings.NewReader("remote"))
}

type runner struct{ *rig }

func (r runner) Prepare(ctx context.Context, _ *executor.Program) error { return r.prepare(ctx) }

func (r runner) Speed() uint32 { return 1500 }

func (r runner) EvictFrozen(maxBytes uint64, _ map[*executor.Unit]time.Duration) {
	r.locked(func() { r.limits = append(r.limits, maxBytes) })
}

func (r runner) Allow(n int) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.frozen = n == 0; r.freeze != nil {
		r.freeze(r.frozen)
	}
	select {
	case r.thawed <- struct{}{}:
	default:
	}
	return nil
}

// Run lets a unit take its time. A unit that is frozen at its end waits for the thaw, and then takes another minute.
func (r runner) Run(ctx context.Context, _ *executor.Program, u *executor.Unit) (executor.Result, error) {
	number, err := strconv.ParseUint(u.Args[0], 10, 64)
	if err != nil {
		return executor.Result{}, err
	}
	r.locked(func() { r.started, r.freeze = append(r.started, number), u.Frozen })
	defer r.locked(func() { r.freeze = nil })
	u.Started()
	d, result, err := r.unit(number, u)
	if d > u.Timeout {
		d, result.Failure = u.Timeout, jobs.Failure{Kind: jobs.FailureTimeout}
	}
	result.Times = jobs.Times{CPU: d, Wall: d}
	for timer, frozen := time.After(d), false; ; {
		select {
		case <-ctx.Done():
			if errors.Is(context.Cause(ctx), executor.ErrStopped) {
				result.Failure = jobs.Failure{Kind: jobs.FailureTimeout, Text: context.Cause(ctx).Error()}
				return result, nil
			}
			return executor.Result{Times: result.Times}, context.Cause(ctx)
		case <-timer:
			if r.locked(func() { frozen = r.frozen }); !frozen {
				return result, err
			}
		case <-r.thawed:
			if frozen {
				timer = time.After(time.Minute)
			}
		}
	}
}
