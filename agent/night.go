package agent

import (
	"context"
	"errors"
	"net/netip"
	"runtime"
	"sync"
	"time"

	"idlegrid/agent/internal/harvest"
	"idlegrid/agent/internal/power"
	"idlegrid/agent/internal/wake"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
)

const (
	// checkEvery is how often a PC that the grid may keep awake checks whether it is needed, and whether its timer is right.
	checkEvery = 3 * time.Second
	// maxFailedSuspend is how long a system may try to sleep before it gives up.
	maxFailedSuspend = time.Minute
	// warnAgainAfter spaces the warnings about one failure, because every check retries.
	warnAgainAfter = time.Hour
)

// suspendBudget returns the time for checkpoints, results and notices before sleep. The system waits one second longer, which
// is needed to leave the pool.
func suspendBudget() time.Duration {
	if runtime.GOOS == "windows" {
		return time.Second
	}
	return 4 * time.Second
}

// Adapter is a network adapter.
type Adapter = power.Adapter

// Power is the machine's power management. If it also has the method TimeAsleep() (time.Duration, error), which returns how long
// the machine has slept in all, the agent detects a sleep without any call of Agent.Suspend and Agent.Resume.
type Power interface {
	// Adapter returns the adapter that has an address.
	Adapter(ctx context.Context, address netip.Addr) (Adapter, error)
	// SetAlarm sets a timer that wakes the machine.
	SetAlarm(at time.Time) (cancel func() error, err error)
	// Suspend asks the system to sleep. The caller of Agent.Suspend and Agent.Resume is notified as for any other sleep.
	Suspend(ctx context.Context) error
}

type sleepClock interface {
	TimeAsleep() (time.Duration, error)
}

// Suspend prepares a running agent for its machine's sleep, in the time that the system allows: it keeps frozen units, releases their leases,
// publishes how the PC may be woken, and leaves the pool. After an error, the caller must stop the agent instead. ctx bounds
// only the wait for Run to take the request.
func (a *Agent) Suspend(ctx context.Context) error { return a.night.request(ctx, a.night.onSuspend) }

// Resume continues after Suspend. After an error, the caller must stop the agent and start a new one.
func (a *Agent) Resume(ctx context.Context) error { return a.night.request(ctx, a.night.onResume) }

// night takes the agent of a PC through sleep. This file has the transitions, notice.go keeps the PC ready to be woken, and stay.go
// keeps it awake.
type night struct {
	agent *Agent
	activity

	requests chan func(context.Context)
	checks   chan struct{}
	stopping chan struct{} // closed when run takes no more requests

	// These are set before run if an upgrade has restarted the agent.
	upgraded, wokenBeforeUpgrade bool

	// The goroutine of run owns the remaining fields.
	background  sync.WaitGroup
	asleepSince time.Time // by the wall clock; zero while the agent is in the pool
	resumedAt   time.Time
	wasLast     bool // readiness.isLast, when the PC last went to sleep
	ready       readiness
	stay        wake.Stay
	held, woken bool               // as the harvest knows them
	cancelTask  context.CancelFunc // of the hand-over or the request for sleep; nil: there is none
	warning     string
	warnedAt    time.Time
}

func newNight(a *Agent) *night {
	return &night{agent: a, requests: make(chan func(context.Context)), checks: make(chan struct{}, 1), stopping: make(chan struct{})}
}

// request calls f in the goroutine of run.
func (n *night) request(ctx context.Context, f func(context.Context) error) error {
	if !n.agent.owned || n.agent.harvest == nil {
		return jobs.Errorf(jobs.Unsupported, "only an agent that watches an owner can be suspended")
	}
	done := make(chan error, 1)
	select {
	case n.requests <- func(ctx context.Context) { done <- f(ctx) }:
		return <-done
	case <-n.stopping:
		return jobs.Errorf(jobs.Unavailable, "the agent has stopped")
	case <-ctx.Done():
		return jobs.Errorf(jobs.Unavailable, "the agent is not running: %w", context.Cause(ctx))
	}
}

// checkSoon brings the next check forward. It does not block.
func (n *night) checkSoon() {
	await.Wake(n.checks)
}

// run works until ctx ends. It then withdraws the permission to wake the PC, because the machine may be shutting down.
func (n *night) run(ctx context.Context) {
	defer n.background.Wait()
	if n.upgraded {
		n.logFailure(ctx, n.continueAfterUpgrade(ctx))
	}
	for ctx.Err() == nil {
		terms, err := n.check(ctx)
		n.logFailure(ctx, err)
		var due <-chan time.Time // Otherwise the harvest reports a change.
		if !n.asleep() && (terms.Enabled || terms.MayHold || n.stay.Woken() || n.agent.node.Notices.Outdated.Load()) {
			due = time.After(checkEvery)
		}
		select {
		case <-ctx.Done():
		case request := <-n.requests:
			request(ctx)
		case <-n.checks:
		case <-due:
		}
	}
	close(n.stopping)
	ctx = context.WithoutCancel(ctx)
	n.logFailure(ctx, errors.Join(n.setTimer(nil, time.Now()), n.leaveNotice(ctx, nil, noticeTimeout)))
}

// continueAfterUpgrade keeps the grid responsible for putting the PC back to sleep. If the grid had woken it, the restart counts as
// that resume, so that a sign of the owner ends the stay.
func (n *night) continueAfterUpgrade(ctx context.Context) error {
	n.stay.Upgraded(n.wokenBeforeUpgrade, time.Now())
	if !n.wokenBeforeUpgrade || n.agent.harvest == nil {
		return nil
	}
	n.held, n.woken = true, true
	return errors.Join(n.agent.harvest.Resumed(ctx), n.agent.harvest.Hold(ctx, n.held, n.woken))
}

func (n *night) asleep() bool { return !n.asleepSince.IsZero() }

func (n *night) logFailure(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil && (err.Error() != n.warning || time.Since(n.warnedAt) >= warnAgainAfter) {
		n.warning, n.warnedAt = err.Error(), time.Now()
		n.agent.log.Warn("sleep or waking does not work fully on this PC", "err", err, "hint", "run gridagent doctor")
	}
}

// check brings the sleep lock, the timer and the notice up to date.
func (n *night) check(ctx context.Context) (harvest.WakeTerms, error) {
	now := time.Now() // If the PC sleeps after this line, the timer that woke it is still known at the next check.
	terms, err := n.currentTerms(ctx)
	if err != nil || n.asleep() {
		return terms, err
	}
	n.catchUp(terms)
	return terms, errors.Join(n.decideStay(ctx, terms), n.stayReady(ctx, terms, now))
}

// currentTerms returns the terms, after it has resumed from any sleep that the clock shows.
func (n *night) currentTerms(ctx context.Context) (harvest.WakeTerms, error) {
	terms, err := n.agent.wakeTerms(ctx)
	if err != nil || !terms.Slept {
		return terms, err
	}
	if !n.asleep() {
		if err := n.leavePool(ctx); err != nil {
			return terms, err
		}
	}
	if err := n.resume(ctx, terms); err != nil {
		return terms, err
	}
	return n.currentTerms(ctx)
}

// onSuspend uses the system's warning to save the work and to inform peers. The PC can be woken without it, only later. The notice
// is sent while the units save their checkpoints, because the system waits only briefly.
func (n *night) onSuspend(ctx context.Context) error {
	a, budget, now := n.agent, suspendBudget(), time.Now()
	terms, err := n.currentTerms(ctx)
	if err != nil || n.asleep() {
		return err
	}
	n.logFailure(ctx, n.setTimer(terms.Windows, now))
	n.ready.setAddress(a.Address())
	availability := n.availability(terms, terms.Windows)
	var notice sync.WaitGroup
	notice.Go(func() { n.logFailure(ctx, n.leaveNotice(ctx, availability, budget*4/5)) })
	err = errors.Join(a.worker.SaveCheckpoints(ctx, budget/2), a.harvest.Suspend(ctx), a.worker.Settle(ctx, budget*3/10))
	notice.Wait()
	if err != nil {
		return err
	}
	n.logFailure(ctx, n.leaveNotice(ctx, availability, budget/8)) // This one has the last results and the frozen units.
	n.ready.isLast = a.isLastAwake()
	return n.leavePool(ctx)
}

func (n *night) leavePool(ctx context.Context) error {
	n.endTask()
	n.asleepSince, n.wasLast = time.Now().Round(0), n.ready.isLast
	n.agent.steward.Suspend()
	return n.agent.node.Suspend(ctx)
}

// onResume has no effect if the clock has shown the resume first.
func (n *night) onResume(ctx context.Context) error {
	terms, err := n.currentTerms(ctx)
	if err != nil || !n.asleep() {
		return err
	}
	return n.resume(ctx, terms)
}

// resume rejoins the pool. terms are those from before the sleep.
func (n *night) resume(ctx context.Context, terms harvest.WakeTerms) error {
	a, now := n.agent, time.Now()
	byTimer := wake.CausedResume(n.ready.timer, now)
	if _, hasClock := a.o.Owner.Power.(sleepClock); hasClock && !terms.Slept && now.Sub(n.asleepSince) < maxFailedSuspend {
		byTimer = byTimer && now.After(n.ready.timer) // The suspend has failed, or its announcement came after the sleep.
	} else {
		n.stay.Slept()
	}
	if n.stay.Resumed(byTimer, n.ready.availability != nil || a.node.Notices.Own().Availability != nil, now); byTimer {
		n.ready.lastTimer = n.ready.timer
	}
	// A PC that reaches no peer would otherwise repeat the units that were finished while it slept.
	a.node.Notices.Outdated.Store(terms.Enabled)
	n.held, n.woken = byTimer, n.stay.Woken()
	if err := errors.Join(a.harvest.Resumed(ctx), a.harvest.Hold(ctx, n.held, n.woken), a.node.Resume(ctx)); err != nil {
		return err
	}
	n.asleepSince, n.resumedAt, n.ready.refreshedAt = time.Time{}, now, time.Time{}
	return nil
}

// catchUp asks peers what was done during the sleep. The PC works without an answer if its owner uses it, or if it was the last to
// go to sleep and has waited for its network.
func (n *night) catchUp(terms harvest.WakeTerms) {
	switch outdated := &n.agent.node.Notices.Outdated; {
	case !outdated.Load():
	case terms.Attended || n.wasLast && time.Since(n.resumedAt) >= wake.NetworkTimeout:
		outdated.Store(false)
	default:
		n.agent.node.RefreshNotices()
	}
}
