package worker

import (
	"slices"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
)

// The rig's agent always uses 1 % of a core.
func TestOverheadIsChargedOnlyWhileAJobHasLeases(t *testing.T) {
	withRig(t, func(r *rig) {
		r.pass(time.Hour)
		short := r.submit(5)
		r.pass(time.Hour)
		long := r.submit(10)
		r.pass(time.Hour)
		got := []time.Duration{r.reportedCPU(short, ledger.OverheadCPU), r.reportedCPU(long, ledger.OverheadCPU)}
		for i, want := range []time.Duration{3 * time.Second, 6 * time.Second} {
			if (got[i] - want).Abs() > 100*time.Millisecond {
				t.Errorf("job %d was charged %s, want %s", i, got[i], want)
			}
		}
	})
}

func TestAwaitedResultsAreReportedAheadOfTheirBundle(t *testing.T) {
	failure := executor.Result{Failure: jobs.Failure{Kind: jobs.FailureTrap}}
	for name, c := range map[string]struct {
		maxFailures int64
		wantFailed  uint64
	}{
		"without a failure limit, only the first failure": {manifest.NoFailureLimit, 1},
		"with a limit, every failure":                     {50, 3},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, func(r *rig) {
				r.unit = func(number uint64, _ *executor.Unit) (time.Duration, executor.Result, error) {
					if number >= 1 && number <= 3 {
						return 2 * time.Second, failure, nil
					}
					return 2 * time.Second, executor.Result{}, nil
				}
				job := r.submit(100, inBundlesOf(100), func(m *manifest.Manifest) { m.MaxFailures = c.maxFailures })
				if r.pass(2500 * time.Millisecond); r.counts(job).Accepted != 1 {
					t.Errorf("after the first unit: %+v", r.counts(job))
				}
				if r.pass(8 * time.Second); r.counts(job).Failed != c.wantFailed {
					t.Errorf("after five units: %+v", r.counts(job))
				}
			})
		})
	}
}

func TestResultsWaitOnlyForOthersOfTheirShard(t *testing.T) {
	withRig(t, func(r *rig) {
		r.unit = takes(10 * time.Second)
		job := r.submit(3, func(m *manifest.Manifest) { m.Priority = 1 })
		r.pass(time.Second)
		r.submit(1)
		if r.pass(19*time.Second + minReportDelay/2); r.counts(job).Accepted != 1 {
			t.Errorf("while the job's last unit runs: %+v", r.counts(job))
		}
		if r.pass(10 * time.Second); r.counts(job).Accepted != 3 || len(r.starts()) != 4 {
			t.Errorf("while another job's unit runs: %+v, after the starts %v", r.counts(job), r.starts())
		}
	})
}

func TestShutdownReportsFinishedUnitsAndReleasesLeases(t *testing.T) {
	withRig(t, func(r *rig) {
		r.unit = takes(time.Second)
		job := r.submit(10, inBundlesOf(10))
		r.pass(3500 * time.Millisecond)
		if r.counts(job).Accepted == 3 || len(r.starts()) != 4 {
			t.Fatalf("no result is waiting for a report: %+v after starting %v", r.counts(job), r.starts())
		}
		began, exchanges := time.Now(), len(r.sent())
		r.stop()
		if r.counts(job).Accepted != 3 || r.reportedCPU(job, ledger.LostCPU) == 0 {
			t.Errorf("%+v, with %s lost", r.counts(job), r.reportedCPU(job, ledger.LostCPU))
		}
		if len(r.sent()) == exchanges || len(r.lastHeld()) > 0 {
			t.Errorf("the leases were not released: %v", r.sent()[exchanges:])
		}
		if took := time.Since(began); took > maxSpareTime+farewellTimeout {
			t.Errorf("the shutdown took %s", took)
		}
	})
}

func TestQuickFailuresDoNotMakeUnitsSeemShort(t *testing.T) {
	withRig(t, func(r *rig) {
		r.unit = func(number uint64, _ *executor.Unit) (time.Duration, executor.Result, error) {
			if number < 5 {
				return time.Millisecond, executor.Result{Failure: jobs.Failure{Kind: jobs.FailureTrap}}, nil
			}
			return time.Minute, executor.Result{}, nil
		}
		r.submit(8, func(m *manifest.Manifest) { m.MaxFailures = manifest.HoldIfFirstFail })
		r.pass(3 * time.Minute)
		var got []time.Duration
		for _, request := range r.sent() {
			got = append(got, time.Duration(request.GetUnitUs())*time.Microsecond)
		}
		if slices.Sort(got); !slices.Equal(slices.Compact(got), []time.Duration{0, time.Minute}) {
			t.Errorf("the steward was told unit times of %v", got)
		}
	})
}
