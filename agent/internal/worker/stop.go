package worker

import (
	"context"
	"errors"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/worker/outbox"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

var errKeptUnitStopped = errors.New("the kept unit was stopped with gridctl cancel")

// unitStoppedError is the cause with which a slot is cancelled for a record.Stop. It has the unit's number, because a batch may reach its
// next unit before the cancellation takes effect.
type unitStoppedError uint64

func (unitStoppedError) Error() string { return executor.ErrStopped.Error() }
func (unitStoppedError) Unwrap() error { return executor.ErrStopped }

// stopUnits ends the running and queued units that a record.Stop names. Their bundles' other units continue.
func (w *Worker) stopUnits(now time.Time) {
	for _, sl := range w.slots {
		switch unit := sl.Current().Number; {
		case !sl.shard.job.IsStopped(unit):
		case sl.parked(): // A report would show that this PC has kept the unit, and so that its owner is there.
			sl.Cancel(errKeptUnitStopped)
		default:
			sl.Cancel(unitStoppedError(unit))
		}
	}
	for _, j := range w.jobs.inTurn {
		if len(j.StoppedUnits()) == 0 {
			continue
		}
		for _, s := range j.shards {
			for _, u := range s.leases.TakeMatching(j.IsStopped) {
				w.outbox.Add(s.outbox, u.Bundle, outbox.Result{Report: record.UnitReport{Unit: u.Number, Failure: ledger.StoppedFailure()}}, now)
			}
			w.outbox.ExpediteUnits(s.outbox, j.IsStopped, now) // A success must arrive before another agent reports the stop.
		}
	}
}

// applyStop corrects the result of a run that stopUnits has ended. A success stays one. The stopped unit gets the failure of a
// stopped unit, even if it had not reached the executor. Another unit of the batch gets no result, so that it runs again.
func applyStop(ctx context.Context, r *result) {
	stop, stopped := errors.AsType[unitStoppedError](context.Cause(ctx))
	switch {
	case !stopped, r.err == nil && !r.Failure.Failed():
	case uint64(stop) == r.unit.Number:
		r.Failure, r.Killed, r.err = ledger.StoppedFailure(), false, nil
	default:
		r.Failure, r.Killed, r.err = jobs.Failure{}, false, stop
	}
}
