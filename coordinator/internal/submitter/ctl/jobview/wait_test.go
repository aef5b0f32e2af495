package jobview

import (
	"testing"
	"time"

	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
)

func TestInstallationNeedsNoHint(t *testing.T) {
	for _, preparing := range []bool{false, true} {
		n := WaitReason(progress.Status{State: progress.StateRunning, Waiting: "a reason", Preparing: preparing})
		if n.Text == "" || (n.Hint == "") != preparing {
			t.Errorf("preparing %t: %q", preparing, n)
		}
	}
}

func TestOneLineJobDelaysItsFirstFailure(t *testing.T) {
	n := notices{WaitOptions: WaitOptions{ReplaysErrors: true}}
	for _, c := range []struct {
		state string
		age   time.Duration
		want  bool
	}{
		{progress.StateRunning, 0, false},
		{progress.StateRunning, time.Minute, true},
		{progress.StateIncomplete, time.Minute, false},
	} {
		if n.failedAt = time.Now().Add(-c.age); n.isFailureDue(progress.Status{State: c.state}) != c.want {
			t.Errorf("wrong for %+v", c)
		}
	}
}

func TestProgressGoesBackOnlyForARetry(t *testing.T) {
	var w WaitDisplay
	for i, step := range []struct {
		done, shown uint64
		runs        int
	}{{5, 5, 1}, {2, 5, 1}, {4, 5, 1}, {9, 9, 1}, {7, 7, 2}} {
		if got := w.withoutSetback(console.ProgressState{Done: step.done, Total: 10}, step.runs); got.Done != step.shown {
			t.Errorf("step %d shows %d units, expected %d", i, got.Done, step.shown)
		}
	}
}
