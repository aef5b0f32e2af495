package worker

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/worker/checkpoints"
	"idlegrid/agent/internal/worker/lease"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

func TestStopEndsRunningAndQueuedUnitsButNotTheirBundle(t *testing.T) {
	withRig(t, func(r *rig) {
		r.unit = takes(10 * time.Minute)
		job := r.submit(3, inBundlesOf(3), func(m *manifest.Manifest) { m.Retries = 2 })
		r.pass(time.Minute)
		r.agent.Stop(job.ID, 0, 2)
		r.Wake(job.ID)
		if r.pass(5 * time.Second); r.counts(job).Stopped != 2 {
			t.Errorf("got %+v, expected two stopped units", r.counts(job))
		}
		if r.pass(10 * time.Minute); r.counts(job).Accepted != 1 || !slices.Equal(r.starts(), []uint64{0, 1}) {
			t.Errorf("%+v after starting %v", r.counts(job), r.starts())
		}
		for _, request := range r.sent() {
			if request.GetFailureSample() != nil {
				t.Errorf("the steward got a stop as a failure: %v", request)
			}
		}
	})
}

func TestStopEndsABatchedUnitWithItsOutput(t *testing.T) {
	const hanging = 5
	withRig(t, func(r *rig) {
		printed := record.Outcome{Stdout: []byte("so far")}
		r.unit = func(number uint64, u *executor.Unit) (time.Duration, executor.Result, error) {
			if number != hanging {
				return time.Millisecond, executor.Result{}, nil
			}
			if u.Timeout != checkpoints.WorthSaving {
				t.Errorf("the unit has a timeout of %v, so it is not batched", u.Timeout)
			}
			return time.Hour, executor.Result{Outcome: printed}, nil
		}
		job := r.submit(9, inBundlesOf(9))
		r.pass(2 * time.Second)
		r.agent.Stop(job.ID, hanging)
		r.Wake(job.ID)
		r.pass(5 * time.Second)
		var stopped ledger.Unit
		r.agent.Must(r.agent.Store.WithLedger(jobs.ShardID{Job: job.ID}, func(l *ledger.Ledger) { stopped = l.Unit(hanging, time.Now()) }))
		if !stopped.Stopped || stopped.Outcome != jobs.DigestOf(printed.Encode()) {
			t.Errorf("got %+v, expected a stopped unit with its output", stopped)
		}
		if r.pass(time.Minute); r.counts(job).Accepted != 8 || len(r.starts()) != 9 {
			t.Errorf("%+v after starting %v", r.counts(job), r.starts())
		}
	})
}

func TestApplyStop(t *testing.T) {
	const unit = 7
	killed := jobs.Failure{Kind: jobs.FailureTimeout, Text: executor.ErrStopped.Error()}
	for name, c := range map[string]struct {
		cause, err, wantErr  error
		failure, wantFailure jobs.Failure
	}{
		"the stopped unit":                  {cause: unitStoppedError(unit), failure: killed, wantFailure: ledger.StoppedFailure()},
		"the stopped unit before its start": {cause: unitStoppedError(unit), err: context.Canceled, wantFailure: ledger.StoppedFailure()},
		"a success of the stopped unit":     {cause: unitStoppedError(unit)},
		"the batch's next unit":             {cause: unitStoppedError(unit - 1), failure: killed, wantErr: executor.ErrStopped},
		"a success of the next unit":        {cause: unitStoppedError(unit - 1)},
		"another cause":                     {cause: errKeptUnitStopped, err: errKeptUnitStopped, wantErr: errKeptUnitStopped},
	} {
		ctx, cancel := context.WithCancelCause(t.Context())
		cancel(c.cause)
		r := result{Result: executor.Result{Failure: c.failure}, unit: lease.Unit{Number: unit}, err: c.err}
		if applyStop(ctx, &r); r.Failure != c.wantFailure || !errors.Is(r.err, c.wantErr) {
			t.Errorf("%s: got %+v and %v, expected %+v and %v", name, r.Failure, r.err, c.wantFailure, c.wantErr)
		}
	}
}

func TestStopOfAFinishedUnitHastensItsReport(t *testing.T) {
	withRig(t, func(r *rig) {
		job := r.submit(9, inBundlesOf(9))
		r.pass(2*time.Minute + 10*time.Second)
		before := r.counts(job).Accepted
		r.agent.Stop(job.ID, 1)
		r.Wake(job.ID)
		if r.pass(10 * time.Second); before != 1 || r.counts(job).Accepted != 2 {
			t.Errorf("%d units were accepted before the stop, and afterwards: %+v", before, r.counts(job))
		}
	})
}
