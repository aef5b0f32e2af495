package worker

import (
	"context"
	"fmt"
	"slices"
	"time"

	"idlegrid/agent/internal/worker/schedule"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
)

// maxIdleReasons bounds Status.Idle.
const maxIdleReasons = 20

// The idle reasons of a worker that no job needs.
const (
	NoLiveJob   = "no live job is known here"
	NoOpenUnits = "no open units in any live job"
)

// Status is a snapshot of a worker.
type Status struct {
	Slots   int
	Offered int // slots that may be used now
	Running []Running
	Queued  int          // units that wait for a slot
	Held    int          // leased bundles
	Needs   []jobs.JobID // jobs whose programs and inputs are in use
	Unkept  int          // bytes of outcomes that are in no durable report
	Reports int          // reports that too few stewards have accepted
	Idle    []string     // why offered slots are free, one sentence each
}

// Running is a unit in a slot.
type Running struct {
	Job   records.Job
	Unit  uint64
	Since time.Time
	// Done is the program's own estimate of its progress, from 0 to 1; nil: it gives none.
	Done       *float64
	Saved      time.Time // when this run stored its last checkpoint; zero: it stored none
	SavedBytes int64
	Resumed    bool // it resumed from a checkpoint
	Frozen     bool
}

// Status returns the worker's status. It waits for the worker's goroutine, until ctx ends.
func (w *Worker) Status(ctx context.Context) (Status, error) {
	var s Status
	err := w.call(ctx, func(now time.Time) { s = w.status(now) })
	return s, err
}

func (w *Worker) status(now time.Time) Status {
	s := Status{Slots: w.o.Slots, Offered: w.offeredSlots(), Unkept: w.outbox.Backlog(), Reports: w.outbox.Undelivered()}
	for _, sl := range w.slots {
		saved := sl.saver.Status()
		r := Running{
			Job: sl.shard.job.Job, Unit: sl.Current().Number, Since: sl.Started, Frozen: sl.Frozen(),
			Saved: saved.StoredAt, SavedBytes: saved.Bytes, Resumed: saved.Resumed,
		}
		if saved.Progress >= 0 { // This is false for NaN.
			r.Done = &saved.Progress
		}
		s.Running = append(s.Running, r)
	}
	for _, sh := range w.busyShards(now) {
		s.Queued += sh.leases.Queued()
		s.Held += sh.leases.Held()
		if !sh.leases.Empty() && !slices.Contains(s.Needs, sh.id.Job) {
			s.Needs = append(s.Needs, sh.id.Job)
		}
	}
	if v := w.view(nil, now); v.FreeSlots() > 0 || s.Offered < s.Slots {
		s.Idle = w.idleReasons(&v)
	}
	return s
}

// idleReasons explains why offered slots are free.
func (w *Worker) idleReasons(v *schedule.View) (reasons []string) {
	switch v.AgentBlockers().First() {
	case schedule.Stopping:
		return []string{"the agent is stopping"}
	case schedule.Leaving:
		return []string{"the agent leaves the grid"}
	case schedule.Upgrading:
		return []string{"the agent is being upgraded"}
	case schedule.DiskFailed:
		return []string{"cannot write to the state folder: " + firstLine(fmt.Sprint(w.o.Storage.Disk()))}
	case schedule.StoreFull:
		return []string{"the blobs kept here leave no room for outcomes"}
	case schedule.BacklogFull:
		return []string{fmt.Sprintf("%d MiB of results wait for agents that keep them", w.outbox.Backlog()>>20)}
	default:
	}
	switch {
	case v.FreeSlots() <= 0:
		return nil // The owner's side explains why it offers no more.
	case len(w.jobs.byID) == 0:
		return []string{NoLiveJob}
	}
	for _, j := range w.jobs.sorted(v.Now) {
		for _, s := range j.shards {
			if why := w.idleReason(v, s); why != "" && !slices.Contains(reasons, why) {
				reasons = append(reasons, why)
			}
			if len(reasons) == maxIdleReasons {
				return reasons
			}
		}
	}
	if len(reasons) == 0 {
		return []string{NoOpenUnits}
	}
	return reasons
}

// blockersOf returns a shard's view and all its blockers, including NoSteward, which is too costly to check in every step.
func (w *Worker) blockersOf(v *schedule.View, s *shard) (schedule.Shard, schedule.Blockers) {
	sv := w.shardView(s, v.Now)
	sv.Conditions |= schedule.NoSteward.If(len(w.stewards.Of(s.id)) == 0)
	return sv, v.Blockers(&sv)
}

// idleReason explains why a shard gives no unit to a free slot. It is empty if the shard has no open units.
func (w *Worker) idleReason(v *schedule.View, s *shard) string {
	sv, blockers := w.blockersOf(v, s)
	j, name := s.job, s.job.Manifest.Name
	if sv.Queued == 0 && sv.Link.Answered && sv.Link.Open == 0 {
		blockers &^= schedule.CoresInUse | schedule.MemoryInUse | schedule.NoRoom | schedule.Faulty | schedule.Suspect
	}
	switch blockers.First() {
	case schedule.Held, schedule.HeldBySteward:
		return fmt.Sprintf("job %s is on hold", name)
	case schedule.Refused:
		return fmt.Sprintf("job %s is refused here: %s", name, firstLine(j.refusal.Error()))
	case schedule.NoRoom:
		return fmt.Sprintf("disk: the results of job %s do not fit here", name)
	case schedule.CoresInUse:
		return fmt.Sprintf("a unit of job %s takes %d cores, more than the %d free here", name, sv.Cores, v.FreeSlots())
	case schedule.MemoryInUse:
		return fmt.Sprintf("memory: a unit of job %s may have %d MiB, and %d MiB are left for units here",
			name, (sv.Memory+1<<20-1)>>20, v.FreeMemory(&sv)>>20)
	case schedule.BackingOff:
		return fmt.Sprintf("job %s rests here for %s after a fault: %s: %s",
			name, sv.BackoffUntil.Sub(v.Now).Round(time.Second), j.backoff.cause.action, firstLine(j.backoff.cause.err.Error()))
	case schedule.NoSteward:
		return "no agent here can be a steward"
	case schedule.Unreachable:
		return fmt.Sprintf("no steward of job %s answers: %s", name, firstLine(s.link.LastError().Error()))
	case schedule.Faulty:
		return fmt.Sprintf("units of job %s fail here but succeed on other PCs, so this PC gets only an occasional one as a test", name)
	case schedule.Suspect:
		return fmt.Sprintf("units of job %s failed here, and other PCs are trying them first", name)
	case schedule.InstallingPackages:
		return fmt.Sprintf("installing packages for job %s", name)
	case schedule.ProgramMissing:
		return fmt.Sprintf("preparing the program of job %s", name)
	case schedule.LeaseStale:
		return fmt.Sprintf("no steward of job %s answered lately", name)
	default:
		return unblockedReason(&sv, name)
	}
}

func unblockedReason(s *schedule.Shard, name string) string {
	switch {
	case s.Queued > 0:
		return fmt.Sprintf("units of job %s start now", name)
	case !s.Link.Answered || !s.Link.RequestSentAt.IsZero():
		return fmt.Sprintf("asking for units of job %s", name)
	case s.Link.Open > 0:
		return fmt.Sprintf("no unit of job %s is available for this PC now (%d unfinished)", name, s.Link.Open)
	}
	return ""
}
