package worker

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/internal/worker/checkpoints"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs/when"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// finalCheckpointTimeout is how long units have to make a last checkpoint, and holders to store it.
	finalCheckpointTimeout = 2 * time.Second
	// maxSpareTime is how much of that time the last packs get, if checkpoints do not need it.
	maxSpareTime = 800 * time.Millisecond
	// farewellTimeout is how long stewards have to take the last reports and releases.
	farewellTimeout = 800 * time.Millisecond
)

var errShutdown = errors.New("the agent is stopping")

// shutDown checkpoints and cancels the running units, waits for all background tasks, journals the results, and releases the
// leases.
func (w *Worker) shutDown(ctx context.Context) {
	w.condition.stopping = true
	w.outbox.BeginStop()
	began := time.Now()
	w.saveFinalCheckpoints(ctx)
	spareTime := max(0, min(maxSpareTime, finalCheckpointTimeout-time.Since(began)))

	close(w.unresponsive)
	w.checkpoints.CancelTransfers()
	for _, sl := range w.slots {
		sl.Cancel(errShutdown)
	}
	for _, j := range w.jobs.byID {
		j.program.cancelLoading()
	}
	w.loop.Drain()
	for p := range w.decrypted {
		w.removeDecrypted(p.decrypted)
	}

	w.stopMeter(time.Now())
	w.meterAwake(nil)
	w.outbox.FlushFinal(ctx, spareTime)
	ctx, cancel := context.WithTimeout(ctx, farewellTimeout)
	defer cancel()
	w.outbox.PushFinal(ctx)
	w.sendFarewells(ctx)
}

// saveFinalCheckpoints asks long units for a checkpoint, and waits briefly until their holders have them.
func (w *Worker) saveFinalCheckpoints(ctx context.Context) {
	pending := w.requestCheckpoints()
	if len(pending) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, finalCheckpointTimeout)
	defer cancel()
	w.outbox.FlushEarly(ctx) // Packs that take longer than the checkpoints are journalled with the rest.
	for !w.checkpointsSaved(pending) {
		select {
		case event := <-w.loop.Events:
			event(time.Now())
		case <-ctx.Done():
			w.log.Info("stopping without the last checkpoint of some units", "units", len(pending))
			return
		}
	}
}

// pendingCheckpoints maps the slots that were asked for a checkpoint to the number of their earlier attempts.
type pendingCheckpoints map[*slot]int

// requestCheckpoints asks long units for a checkpoint now. Frozen units are not thawed for that.
func (w *Worker) requestCheckpoints() pendingCheckpoints {
	w.abortPreemption(time.Now())
	pending := pendingCheckpoints{}
	for _, sl := range w.slots {
		saved := sl.saver.Status()
		if sl.saver != nil && !sl.Frozen() && time.Since(when.Later(saved.StoredAt, sl.Started)) >= checkpoints.WorthSaving {
			pending[sl] = saved.Attempts
			sl.saver.SaveNow()
		}
	}
	return pending
}

// checkpointsSaved removes the slots that need not be awaited any longer, and reports whether none is left.
func (w *Worker) checkpointsSaved(pending pendingCheckpoints) bool {
	maps.DeleteFunc(pending, func(sl *slot, before int) bool {
		return sl.saver.Status().Attempts > before || sl.Current().Bundle.Ended() || !slices.Contains(w.slots, sl)
	})
	return len(pending) == 0
}

// sendFarewells releases all leases, so that other agents need not wait for them to expire, and announces the last checkpoints.
func (w *Worker) sendFarewells(ctx context.Context) {
	var calls sync.WaitGroup
	defer calls.Wait()
	send := func(s *shard, to peer.Member, req *gridv1.ExchangeRequest) {
		calls.Go(func() {
			if _, err := w.stewards.Exchange(ctx, to, req); err != nil {
				w.log.Info("cannot send the last releases and checkpoints to a steward", "shard", s.id, "steward", to.ID, "err", err)
			}
		})
	}
	members, now := w.o.Pool.Members(), time.Now()
	for _, j := range w.jobs.byID {
		for _, s := range j.shards {
			if backup := w.checkpoints.BackupCall(s.checkpoints, now); backup != nil {
				send(s, backup.To, backup.Request)
			}
			req := &gridv1.ExchangeRequest{Shard: records.ShardToProto(s.id), FailedTrials: s.failedTrials, Memory: w.memoryReport(s, false, now)}
			w.checkpoints.Announce(req, s.checkpoints, s.link.Steward(), now)
			steward := slices.IndexFunc(members, func(m peer.Member) bool { return m.ID == s.link.Steward() })
			if steward >= 0 && (s.leases.Held() > 0 || s.link.Changed() || len(req.GetCheckpoints()) > 0) {
				send(s, members[steward], req)
			}
		}
	}
}
