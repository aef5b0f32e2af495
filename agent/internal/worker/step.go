package worker

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/internal/worker/outbox"
	"idlegrid/agent/internal/worker/schedule"
	"idlegrid/jobs/when"
)

// step does everything that is due, and returns when to take the next step at the latest.
func (w *Worker) step(ctx context.Context, now time.Time) time.Time {
	// First bring the state up to date. These calls may end leases or free room, which the decision must see.
	w.detectSuspend(now)
	w.observeAllotment(now)
	if !now.Before(w.jobs.refreshAt) {
		w.refreshJobs(now)
	}
	deliverAt := w.outbox.Deliver(ctx, now)
	w.checkStoreRoom()
	w.superviseSlots(now)
	w.stopUnits(now)

	shards, plan := w.decide(now)
	w.carryOut(ctx, &plan, now)
	w.recordDecision(shards, &plan, now)
	w.announceTransfers(shards)
	w.hideParkedOutput()
	w.noteKeptWork()

	// Last, start the background work that depends on the decision and changes nothing that it saw.
	payers := w.payers(shards)
	meterAt := w.meterOverhead(payers, now)
	w.meterAwake(payers)
	w.checkpoints.Step(now)
	w.removeUnusedDecrypted(now)
	flushAt := w.outbox.Flush(ctx, w.condition.leaving, now)

	latest := now.Add(w.stewards.Lease.TTL / 2) // detectSuspend would mistake a longer pause for a suspend.
	return slices.MinFunc([]time.Time{latest, plan.WakeAt, deliverAt, meterAt, flushAt, w.nextExpiry(shards)}, time.Time.Compare)
}

// decide asks the scheduler for a plan, and applies releases and pauses until a plan has no more of them. It also returns the shards
// that the scheduler saw, which include all that have leases.
func (w *Worker) decide(now time.Time) ([]*shard, schedule.Plan) {
	for {
		shards := w.busyShards(now)
		if slices.ContainsFunc(shards, func(s *shard) bool { return s.mayPreemptBy(now.Add(idleAgentsFirst)) }) {
			w.measureSlots(now)
		}
		plan := schedule.Decide(w.view(shards, now))
		released := 0
		for _, r := range plan.Releases {
			released += w.release(w.jobs.shard(r.Shard), r.Selector, r.Reason, now)
		}
		if changed := w.applyPreemption(&plan, now); !changed && released == 0 {
			return shards, plan
		}
	}
}

// release releases leases, and returns the number of bundles that it changed.
func (w *Worker) release(s *shard, selector lease.Selector, reason lease.Reason, now time.Time) int {
	released := s.leases.Release(selector, reason, now)
	if released > 0 && reason == lease.NoSlotSoon {
		s.starvedReleases++
	}
	if released > 0 {
		level := slog.LevelInfo
		if reason == lease.Revoked || reason == lease.NoSlotSoon { // These are frequent in a healthy pool.
			level = slog.LevelDebug
		}
		w.log.Log(context.Background(), level, "releasing leases", "shard", s.id, "bundles", released, "reason", reason)
	}
	return released
}

func (w *Worker) carryOut(ctx context.Context, plan *schedule.Plan, now time.Time) {
	if plan.StopFetching {
		w.stopFetching()
	}
	w.limitFrozenMemory(plan.FrozenMemory, now)
	for _, id := range plan.Loads {
		w.startLoading(ctx, w.jobs.byID[id], now)
	}
	for _, start := range plan.Starts {
		w.startUnits(ctx, start, now)
	}
	for _, e := range plan.Exchanges {
		w.startExchange(ctx, w.jobs.shard(e.Shard), e, now)
	}
}

// recordDecision updates the history that later decisions depend on, and informs the owner's side of changes.
func (w *Worker) recordDecision(shards []*shard, plan *schedule.Plan, now time.Time) {
	c := &w.condition
	if plan.SlotsFull {
		c.slotsFullAt = now
	}
	running := slices.ContainsFunc(w.slots, func(sl *slot) bool { return !sl.parked() })
	preparing := false
	for _, s := range shards {
		if s.leases.Running() > 0 {
			s.waitingSince = now
		}
		if !slices.Contains(plan.Starved, s.id) {
			s.starvedSince = time.Time{}
		} else if s.starvedSince.IsZero() {
			s.starvedSince = now
		}
		preparing = preparing || s.job.program.usesCPU()
	}
	if working := running || preparing && w.offeredSlots() > 0; working != c.working {
		c.working = working
		w.o.Hooks.Working(working)
	}
}

// detectSuspend notices that the machine was suspended: by the wall clock, steps are otherwise never a lease's lifetime apart.
// The leased units may be running elsewhere by now, or be finished, so their stewards are asked at once.
func (w *Worker) detectSuspend(now time.Time) {
	previous := w.condition.lastStep
	w.condition.lastStep = now.Round(0)
	gap := w.condition.lastStep.Sub(previous).Abs()
	if previous.IsZero() || gap <= w.stewards.Lease.TTL {
		return
	}
	w.log.Info("this machine was suspended; asking stewards to confirm its leases", "for", gap)
	for _, sl := range w.slots {
		sl.activity.reset()
		sl.Interrupted(now)
	}
	for _, s := range w.busyShards(now) {
		if s.leases.Held() > 0 {
			s.link.Resumed(now)
		}
	}
}

// checkStoreRoom notes whether the blob quota has room for the backlog and one more pack.
func (w *Worker) checkStoreRoom() {
	room := w.o.Storage.Dir.Room()
	full := room < int64(w.outbox.Backlog())+outbox.PackBytes
	if full && !w.condition.storeFull {
		w.log.Warn("taking no work: the blobs kept here leave no room for outcomes", "bytes_left", room,
			"hint", "seal finished jobs, or give this agent more room with --disk-gib and the policy key disk")
	}
	w.condition.storeFull = full
}

// nextExpiry returns when the first job with leases here must be stopped because it has expired.
func (w *Worker) nextExpiry(shards []*shard) time.Time {
	next := when.Never()
	for _, s := range shards {
		if !s.leases.Empty() {
			next = when.Earlier(next, when.Later(w.jobs.refreshAt, s.job.Manifest.Expires))
		}
	}
	return next
}
