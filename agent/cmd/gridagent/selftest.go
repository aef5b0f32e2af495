package main

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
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
	t := &selfTest{log: d.log, check: func() error { return pool.CheckNative(context.WithoutCancel(ctx), owned) }}
	if p, _ := d.side.policy.Policy(); !owned || p != nil && p.Native { // Status shows an invalid policy.
		t.first.Do(t.run)
	}
	return t.result
}

// selfTest holds the latest result of the sandbox's self-test.
type selfTest struct {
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
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil && t.err == nil {
		t.log.Error("the sandbox self-test failed; native jobs are declined", "err", err, "hint", jobs.HintOf(err))
	} else if err == nil && t.err != nil {
		t.log.Info("the sandbox self-test passed; native jobs are accepted")
	}
	if t.err = err; err != nil {
		t.backoff = min(max(2*t.backoff, minSelfTestRetry), maxSelfTestRetry)
		t.retryAt = time.Now().Add(t.backoff)
	}
}
