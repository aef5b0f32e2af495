package job

import (
	"testing"

	"idlegrid/coordinator/internal/submitter/gridclient/progress"
)

func TestMerge(t *testing.T) {
	run := func(state string, accepted, failed, open uint64) progress.Status {
		return progress.Status{State: state, Units: accepted + failed + open, Accepted: accepted, Failed: failed, Open: open, Confirmed: open == 0}
	}
	const (
		running, held, done = progress.StateRunning, progress.StateHeld, progress.StateDone
		incomplete, sealed  = progress.StateIncomplete, progress.StateSealed
	)
	failedTwo, cancelled := run(incomplete, 3, 2, 0), progress.Status{State: progress.StateCancelled, Units: 2}
	for name, test := range map[string]struct {
		runs []progress.Status
		want progress.Status
	}{
		"no retry":                  {[]progress.Status{failedTwo}, failedTwo},
		"a retry runs":              {[]progress.Status{failedTwo, run(running, 1, 0, 1)}, run(running, 4, 0, 1)},
		"a retry has succeeded":     {[]progress.Status{failedTwo, run(done, 2, 0, 0)}, run(done, 5, 0, 0)},
		"a retry has failed in one": {[]progress.Status{failedTwo, run(incomplete, 1, 1, 0)}, run(incomplete, 4, 1, 0)},
		"the second has succeeded":  {[]progress.Status{failedTwo, run(incomplete, 1, 1, 0), run(done, 1, 0, 0)}, run(done, 5, 0, 0)},
		"a retry is cancelled":      {[]progress.Status{failedTwo, cancelled}, failedTwo},
		"a retry is held":           {[]progress.Status{failedTwo, run(held, 0, 0, 2)}, run(held, 3, 0, 2)},
		"only the original is held": {[]progress.Status{run(held, 1, 2, 2), run(running, 0, 0, 2)}, run(running, 1, 0, 4)},
		"a revocation has reopened": {[]progress.Status{run(running, 3, 0, 2), run(done, 2, 0, 0)}, run(running, 3, 0, 2)},
		"sealed":                    {[]progress.Status{run(sealed, 5, 0, 0), run(sealed, 2, 0, 0)}, run(sealed, 5, 0, 0)},
	} {
		if got := Merge(test.runs); got != test.want {
			t.Errorf("%s: %+v, expected %+v", name, got, test.want)
		}
	}
	if got := Merge([]progress.Status{failedTwo, {State: progress.StateUnknown, Units: 2}}); got.Over() {
		t.Errorf("a job whose retry has no steward is over: %+v", got)
	}
}
