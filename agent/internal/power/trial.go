package power

import (
	"context"
	"errors"
	"fmt"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/await"
)

const (
	trialPoll = 200 * time.Millisecond
	// minSleep is the shortest jump of the wall clock between two polls that counts as sleep.
	minSleep = 10 * time.Second
	// The real-time clock counts whole seconds, and resuming takes a while.
	maxEarly, maxLate = 5 * time.Second, 45 * time.Second
)

// TryAlarm tests the hardware: it sets a timer, suspends the machine even if a user is present, and returns how long after the
// timer it resumed. If the timer does not work, it returns only after a user has woken the machine.
func (s System) TryAlarm(ctx context.Context, after time.Duration) (late time.Duration, err error) {
	due := time.Now().Round(0).Add(after)
	cancel, err := s.SetAlarm(due)
	if err != nil {
		return 0, err
	}
	late, err = sleepUntil(ctx, due, s.suspendNow)
	return late, errors.Join(err, cancel())
}

// sleepUntil suspends the machine, and checks that it resumes at the due time.
func sleepUntil(ctx context.Context, due time.Time, suspend func(context.Context) error) (late time.Duration, err error) {
	// Round(0) removes the monotonic reading, which stops during sleep on Linux.
	last := time.Now().Round(0)
	if err := suspend(ctx); err != nil {
		return 0, err
	}
	now := time.Now().Round(0)
	for ; now.Sub(last) < minSleep; last, now = now, time.Now().Round(0) {
		if now.After(due) {
			return 0, jobs.WithHint(errors.New("this PC did not sleep, or woke at once"), "look for the cause in the system's log")
		}
		if !await.Sleep(ctx, trialPoll) {
			return 0, ctx.Err()
		}
	}
	switch late = now.Sub(due); {
	case late < -maxEarly:
		return late, jobs.WithHint(fmt.Errorf("this PC woke %s before its timer", -late.Round(time.Second)),
			"repeat the test without touching the keyboard or the mouse")
	case late > maxLate:
		return late, jobs.WithHint(fmt.Errorf("this PC woke %s after its timer", late.Round(time.Second)),
			"allow wake timers in the power plan and in the firmware")
	}
	return late, nil
}
