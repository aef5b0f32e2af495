package worker

import (
	"context"
	"slices"
	"time"

	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/internal/worker/link"
	"idlegrid/agent/internal/worker/loop"
	"idlegrid/agent/internal/worker/schedule"
	"idlegrid/agent/peer/failpoint"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	gridv1 "idlegrid/proto/grid/v1"
)

// startExchange calls a shard's steward in the background.
func (w *Worker) startExchange(ctx context.Context, s *shard, e schedule.Exchange, now time.Time) {
	steward, ok := s.link.Begin(e.Slots > 0, now)
	if !ok {
		w.loop.Nudge() // The plan counted on a reply.
		return
	}
	req := w.newRequest(s, e, now)
	confirmCheckpoints := w.checkpoints.Announce(req, s.checkpoints, steward.ID, now)
	w.loop.Go(func() loop.Event {
		if runner, ok := w.o.Runner.(interface{ Speed() uint32 }); ok && (e.Slots > 0 || len(req.GetProgress()) > 0) {
			req.Speed = runner.Speed() // The first call takes a measurement.
		}
		failpoint.Hit("worker.exchanging")
		reply, err := w.stewards.Exchange(ctx, steward, req)
		failpoint.Hit("worker.exchanged")
		return func(now time.Time) {
			switch {
			case s.job.ended || err != nil && ctx.Err() != nil: // A shutdown is not the steward's failure.
			case err != nil:
				s.link.Failed(err, s.leases.Held() > 0, now)
			case reply.GetNotSteward():
				s.link.Redirected(s.leases.Held() > 0, now)
			default:
				confirmCheckpoints(now)
				s.failedTrials = s.failedTrials[len(req.GetFailedTrials()):]
				s.memory.outgrown = s.memory.outgrown[len(req.GetMemory().GetOutgrown()):]
				if req.GetFailureSample() != nil {
					s.failureSample = nil
				}
				w.applyReply(s, req, reply, now)
			}
		}
	})
}

func (w *Worker) newRequest(s *shard, e schedule.Exchange, now time.Time) *gridv1.ExchangeRequest {
	s.announcedBytes = w.transferBytes()
	req := &gridv1.ExchangeRequest{
		Shard: records.ShardToProto(s.id), Held: s.leases.HeldRuns(), FailedTrials: slices.Clone(s.failedTrials),
		Slots: uint32(e.Slots), CopySlots: uint32(e.CopySlots), FailureSample: s.failureSample, TransferBytes: s.announcedBytes,
		NotStarted: s.leases.Running() == 0, Memory: w.memoryReport(s, e.Slots > 0, now), Preempting: e.Preempting,
		Progress: s.leases.Progress(now),
	}
	if w.o.Storage.Disk() != nil {
		req.Held, req.Progress = nil, nil // Only finished bundles are left, and nobody should wait for results that cannot be stored.
	}
	if w.isNotable(uint64(w.outbox.Backlog())) {
		req.CopySlots = 0 // A copy's result would wait behind these.
	}
	if req.GetCopySlots() > 0 {
		req.NetworkRate = w.networkRate()
	}
	if e.Slots == 0 {
		return req
	}
	req.Prepared = w.isPrepared(s.job)
	if !s.onProbation() { // Without a time, the steward leases one bundle for each slot.
		req.UnitUs = uint64(s.job.program.unitTime.Microseconds())
	}
	return req
}

// isPrepared reports whether a job's units could start without downloads. If an earlier job left the same program and list of
// inputs here, their files and packages are most likely here too.
func (w *Worker) isPrepared(j *job) bool {
	if j.program.state() == schedule.Ready {
		return true
	}
	missing := func(b jobs.Blob) bool { return !w.o.Storage.Dir.Has(b.Digest) }
	return j.program.loadStarted.IsZero() && !slices.ContainsFunc(j.Manifest.Blobs(), missing)
}

// applyReply applies a steward's reply. Like any message from a peer, it may be wrong in every field.
func (w *Worker) applyReply(s *shard, req *gridv1.ExchangeRequest, reply *gridv1.ExchangeReply, now time.Time) {
	s.link.Answered(reply)
	w.release(s, lease.Bundles(lease.Numbers(reply.GetDrop())...), lease.Revoked, now)
	wasIdle := s.leases.Queued() == 0
	gotWork := w.acceptLeases(s, reply.GetLend(), now)
	s.preempt.answered(req.GetPreempting(), gotWork, now)
	s.leases.SetCopies(reply.GetCopies(), reply.GetBackstops())
	if s.leases.SetContested(reply.GetContested()) {
		s.link.MarkChanged()
	}
	w.checkpoints.Receive(s.checkpoints, reply, now)
	switch {
	case gotWork:
		s.applyMemoryAdvice(reply)
		s.starvedSince = time.Time{}
		if wasIdle {
			s.job.program.forgetOldFailure(now)
		}
	case req.GetPreempting() || req.GetMemory().GetNoRoomBytes() > 0: // The steward may have units that wait for room here.
	case req.GetSlots() > 0 && s.leases.Held() == 0:
		s.waitingSince = now
	}
	v := w.view([]*shard{s}, now)
	s.link.Evaluate(reply, link.Effect{
		GotWork: gotWork, Held: s.leases.Held(), CouldRun: v.CouldRun(&v.Shards[0]), SlotsFullAt: w.condition.slotsFullAt,
		Preempting: req.GetPreempting(),
	}, now)
}

// acceptLeases queues the open units of new leases, and reports whether there are any.
func (w *Worker) acceptLeases(s *shard, granted []*gridv1.Run, now time.Time) bool {
	if i := slices.IndexFunc(granted, func(r *gridv1.Run) bool { return !s.leases.InShard(r) }); i >= 0 {
		w.log.Warn("steward leased bundles outside its shard", "shard", s.id, "steward", s.link.Steward(),
			"first", granted[i].GetFirst(), "count", granted[i].GetCount(), "attempt", granted[i].GetAttempt())
	}
	queuedBefore := s.leases.Queued()
	accepted := s.leases.Accept(granted, now)
	if len(accepted) == 0 {
		return false
	}
	open := make(map[uint64][]uint64, len(accepted))
	err := w.o.Storage.Store.WithUnarchivedLedger(s.id, func(l *ledger.Ledger) {
		for _, b := range accepted {
			open[b.Number] = l.OpenUnits(b.Number, now)
		}
	})
	if err == nil {
		s.leases.SkipClosed(accepted, func(bundle uint64) []uint64 { return open[bundle] })
	} else if jobs.KindOf(err) != jobs.NotFound {
		w.log.Warn("cannot look up leased units; some may run twice", "shard", s.id, "err", err)
	}
	return s.leases.Queued() > queuedBefore
}
