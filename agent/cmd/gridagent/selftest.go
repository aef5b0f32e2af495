package main

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/doctor"
	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/backoff"
)

// A failed self-test is repeated with exponential backoff, because its cause, such as a full disk, may pass.
const (
	minSelfTestRetry = time.Minute
	maxSelfTestRetry = time.Hour
)

// testSandbox returns agent.Options.Native. The self-test runs now if native jobs are allowed, else when a PC's policy first
// allows them.
func (d *daemon) testSandbox(ctx context.Context) func() error {
	owned, pool := d.class != peer.AlwaysOn, d.pool
	if !owned && !d.flags.native {
		return nil
	}
	t := &selfTest{log: d.log, jobs: "native jobs", check: func() error { return pool.CheckNative(context.WithoutCancel(ctx), owned) }}
	if p, _ := d.side.policy.Policy(); !owned || p != nil && p.Native { // Status shows an invalid policy.
		t.first.Do(t.run)
	}
	return t.result
}

// testJobs returns agent.Options.SandboxChecks. The self-test runs when its result is first needed, so it does not delay the start.
// It runs again when the state folder's mount gains or loses the option noexec.
func (d *daemon) testJobs(ctx context.Context) func() executor.SandboxChecks {
	var mu sync.Mutex // guards latest
	latest, side, pool := d.latestChecks(ctx, d.pool.CheckJobs), d.side, d.pool
	return func() executor.SandboxChecks {
		mu.Lock()
		if noexec := doctor.NoexecMount(d.flags.state) != ""; d.noexec.Swap(noexec) != noexec {
			d.passedChecks.Store(nil)
			latest = d.latestChecks(ctx, pool.CheckJobs)
		}
		current := latest
		mu.Unlock()
		checks := current()
		side.packagesFail.Store(checks.PackagesError() != nil)
		return checks
	}
}

// latestChecks caches the result of run, and repeats it while it keeps jobs with packages from running. A pass outlasts the agent,
// which restarts whenever the PC wakes: on Windows the test takes seconds, just when the owner returns.
func (d *daemon) latestChecks(ctx context.Context, run func(context.Context) executor.SandboxChecks) func() executor.SandboxChecks {
	if passed := d.passedChecks.Load(); passed != nil {
		return func() executor.SandboxChecks { return *passed }
	}
	var latest atomic.Pointer[executor.SandboxChecks]
	noexec := d.noexec.Load()
	t := &selfTest{log: d.log, jobs: "jobs with packages", check: func() error {
		checks := run(ctx)
		latest.Store(&checks)
		if ctx.Err() != nil {
			return context.Canceled
		}
		err := checks.PackagesError()
		if err == nil && d.noexec.Load() == noexec { // The mount may have changed during the test.
			d.passedChecks.Store(&checks)
		}
		return err
	}}
	return func() executor.SandboxChecks {
		_ = t.result() // The checks contain this error.
		return *latest.Load()
	}
}

// selfTest holds the latest result of a self-test of the sandbox.
type selfTest struct {
	jobs  string // that are declined while it fails
	check func() error
	log   *slog.Logger
	first sync.Once

	mu      sync.Mutex
	err     error
	backoff time.Duration
	retryAt time.Time // zero: the test has passed or is running
}

// result waits only for the first test. It starts a retry in the background if one is due.
func (t *selfTest) result() error {
	t.first.Do(t.run)
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.retryAt.IsZero() && !time.Now().Before(t.retryAt) {
		t.retryAt = time.Time{}
		go t.run()
	}
	return t.err
}

func (t *selfTest) run() {
	err := t.check()
	if errors.Is(err, context.Canceled) {
		return // The agent is stopping.
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil && t.err == nil {
		t.log.Error("the sandbox self-test failed; "+t.jobs+" are declined", "err", err, "hint", jobs.HintOf(err))
	} else if err == nil && t.err != nil {
		t.log.Info("the sandbox self-test passed; " + t.jobs + " are accepted")
	}
	if t.err = err; err != nil {
		t.backoff = backoff.Doubling{First: minSelfTestRetry, Max: maxSelfTestRetry}.Next(t.backoff)
		t.retryAt = time.Now().Add(t.backoff)
	}
}
