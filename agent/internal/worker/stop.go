package worker

import (
	"context"
	"errors"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/worker/outbox"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

var errKeptUnitStopped = errors.New("the kept unit was stopped with gridctl cancel")

// stopUnits ends the running and queued units that a record.Stop names. Their bundles' other units continue.
func (w *Worker) stopUnits(now time.Time) {
	for _, sl := range w.slots {
		switch {
		case !sl.shard.job.IsStopped(sl.Current().Number):
		case sl.parked(): // A report would show that this PC has kept the unit, and so that its owner is there.
			sl.Cancel(errKeptUnitStopped)
		case !sl.batched: // A batch may have reached its next unit already. It returns a long one to the queue within seconds.
			sl.Cancel(executor.ErrStopped)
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

// markIfStopped gives a run that stopUnits has ended the failure of a stopped unit, even if it had not reached the executor. A
// success stays one.
func markIfStopped(ctx context.Context, r *result) {
	if errors.Is(context.Cause(ctx), executor.ErrStopped) && (r.err != nil || r.Failure.Failed()) {
		r.Failure, r.Killed, r.err = ledger.StoppedFailure(), false, nil
	}
}
