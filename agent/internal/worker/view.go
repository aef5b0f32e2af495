package worker

import (
	"time"

	"idlegrid/agent/internal/worker/link"
	"idlegrid/agent/internal/worker/outbox"
	"idlegrid/agent/internal/worker/schedule"
)

// maxCandidates bounds the shards without leases that the scheduler could ask for work now. It asks only the first.
const maxCandidates = 8

// busyShards returns the shards that may need attention before the next regular step, in the order of their turns. Thousands
// of others may be waiting for their next poll.
func (w *Worker) busyShards(now time.Time) (shards []*shard) {
	horizon, candidates, preempting := now.Add(link.PollInterval), 0, 0
	agent := w.view(nil, now)
	for _, j := range w.jobs.sorted(now) {
		for _, s := range j.shards {
			switch {
			case !s.leases.Empty() || s.link.Busy() || j.program.loading != nil:
				shards = append(shards, s)
			case candidates < maxCandidates && s.link.PollAt().Before(horizon):
				shards = append(shards, s)
				if sv := w.shardView(s, now); agent.Pollable(&sv) {
					candidates++
				}
			case preempting < maxCandidates && len(w.slots) > 0 && s.mayPreemptBy(now.Add(idleAgentsFirst)):
				shards, preempting = append(shards, s), preempting+1 // A full agent does not work through the other candidates.
			}
		}
	}
	return shards
}

// view describes the agent and some of its shards to the scheduler.
func (w *Worker) view(shards []*shard, now time.Time) schedule.View {
	v := schedule.View{
		Now: now, Machine: w.machineView(), Runs: make([]schedule.Run, len(w.slots)), Shards: make([]schedule.Shard, len(shards)),
	}
	for i, sl := range w.slots {
		bundle := sl.Current().Bundle
		v.Runs[i] = schedule.Run{
			Shard: sl.shard.id, Bundle: bundle.Number, Demand: sl.shard.job.demand(sl.memory), Pending: sl.Pending(),
			Started: sl.Started, FrozenAt: sl.FrozenAt(), ParkedAt: bundle.ParkedAt(), CheckpointedAt: sl.saver.Status().StoredAt,
			IsCopy: bundle.IsCopy(), Stopping: bundle.Ended(), Unsaved: sl.unsavedWork(now),
			PausedMemory: sl.pausedMemory, FrozenFor: sl.FrozenFor(), Preferred: sl.shard.job.turn.Preferred, JobUnits: sl.job.Manifest.Units,
		}
		if w.preemption != nil && w.preemption.paused == sl {
			v.Runs[i].Paused, v.Runs[i].FrozenAt = true, time.Time{}
		}
	}
	if w.preemption != nil {
		v.Preemption = &w.preemption.Preemption
	}
	for i, s := range shards {
		v.Shards[i] = w.shardView(s, now)
	}
	return v
}

func (w *Worker) machineView() schedule.Machine {
	allotment, c := w.allotments.current.Load(), &w.condition
	return schedule.Machine{
		Offered:  schedule.Resources{Slots: max(0, min(w.o.Slots, allotment.Slots)), Memory: allotment.Memory},
		Capacity: w.capacity(), TotalMemory: w.o.Memory, SlotsSince: w.allotments.slotsSince,
		GiveBack: allotment.GiveBack, Metered: allotment.Metered, KeepFrozen: allotment.KeepFrozen, KeptMemory: allotment.KeptMemory,
		Conditions: schedule.Stopping.If(c.stopping) |
			schedule.Leaving.If(c.leaving) |
			schedule.Upgrading.If(w.upgrading.Load()) |
			schedule.DiskFailed.If(w.o.Storage.Disk() != nil) |
			schedule.StoreFull.If(c.storeFull) |
			schedule.BacklogFull.If(w.outbox.Backlog() >= outbox.MaxBacklog),
	}
}

func (w *Worker) shardView(s *shard, now time.Time) schedule.Shard {
	j, held, queued := s.job, s.leases.Held(), s.leases.Queued()
	v := schedule.Shard{
		ID: s.id, Link: s.link.Status(held > 0, now), Held: held, Queued: queued, NextIsCopy: s.leases.NextIsCopy(),
		WaitingSince: s.waitingSince, StarvedSince: s.starvedSince, StarvedReleases: s.starvedReleases,
		Preempts: s.preempt.granted, PreemptAt: s.preempt.nextAt,
	}
	memory, leastMemory := w.memoryDemand(s)
	v.Job = schedule.Job{
		Demand: j.demand(memory), Native: j.Manifest.IsNative(), Batched: s.batched(), Overtakes: j.turn.Overtakes(),
		Allowance: s.allowance(), LeastMemory: leastMemory, Preferred: j.turn.Preferred,
		Program: j.program.state(), LoadingSince: j.program.loadStarted,
		BackoffUntil: j.backoff.deadline(now, func() int64 { return w.roomFor(j) }),
		Conditions: schedule.Held.If(j.Control().Held) |
			schedule.Refused.If(j.refusal != nil) |
			schedule.NoRoom.If(j.discardedBytes > 0 && w.roomFor(j) < int64(w.outbox.Backlog())+j.discardedBytes) |
			schedule.Ended.If(queued > 0 && (now.After(j.Manifest.Expires) || !w.o.Storage.Store.IsRunnable(j.ID))),
	}
	return v
}

func (j *job) demand(memory uint64) schedule.Demand {
	return schedule.Demand{Cores: j.Manifest.UnitCores(), Memory: memory, Time: j.program.unitTime}
}

// batched reports whether a shard's units are so short that they share a slot, without checkpoints or a check for stalls. A long
// one among them must then restart. Only WebAssembly is batched, because a native unit might draw other random numbers the second time.
func (s *shard) batched() bool {
	p := &s.job.program
	return !s.job.Manifest.IsNative() && p.unitTime > 0 && p.unitTime <= schedule.BatchedUnitTime && !p.hasLongUnits && !s.checkpoints.HasOffers()
}

// roomFor returns how many more bytes of a job's blobs can be stored.
func (w *Worker) roomFor(j *job) int64 {
	if w.o.Storage.Disk() != nil {
		return 0
	}
	return w.o.Storage.Dir.RoomFor(j.ID)
}
