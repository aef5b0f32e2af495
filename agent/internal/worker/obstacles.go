package worker

import (
	"context"
	"errors"
	"time"

	"idlegrid/agent/internal/worker/schedule"
	"idlegrid/jobs"
)

// Obstacles lists the conditions that keep a job from running here even when the machine is free. They are sent to the
// coordinator, so none may depend on whether the owner is present.
type Obstacles struct {
	Memory, Cores bool  // a unit needs more than this machine offers
	Disk          bool  // there is no room for the job's files or results
	Packages      bool  // the job has packages, which do not work on this machine
	Stewards      bool  // its stewards do not answer
	Fault         error // why this agent failed to load or run it
	Failing       bool  // its units have only failed here, or a steward withholds them for their failures

	Fetching, Installing bool // units are leased, and wait for the job's files or packages
}

// Obstacles returns the obstacles of each job. It waits for the worker's goroutine, until ctx ends.
func (w *Worker) Obstacles(ctx context.Context, ids []jobs.JobID) ([]Obstacles, error) {
	found := make([]Obstacles, len(ids))
	err := w.call(ctx, func(now time.Time) {
		v := w.view(nil, now)
		for i, id := range ids {
			found[i] = w.obstacles(&v, w.jobs.byID[id])
		}
	})
	return found, err
}

// obstacles returns the obstacles of a job, or those of the whole agent for nil.
func (w *Worker) obstacles(v *schedule.View, j *job) (o Obstacles) {
	blockers := v.AgentBlockers()
	if j != nil {
		o.Packages = errors.Is(j.refusal, errNoPackages)
		for _, s := range j.shards {
			_, b := w.blockersOf(v, s)
			blockers |= b
			o.Failing = o.Failing || s.seemsBroken() || b.Any(schedule.Faulty|schedule.Suspect)
		}
	}
	o.Memory, o.Cores = blockers.Any(schedule.ExceedsMemory), blockers.Any(schedule.ExceedsCores)
	o.Disk = blockers.Any(schedule.DiskFailed | schedule.StoreFull | schedule.BacklogFull | schedule.NoRoom)
	o.Stewards = blockers.Any(schedule.NoSteward | schedule.Unreachable)
	o.Installing = blockers.Any(schedule.InstallingPackages)
	o.Fetching = blockers.Any(schedule.ProgramMissing) && !o.Installing
	if j != nil && (blockers.Any(schedule.BackingOff) || j.backoff.lacksSoftware) {
		o.Fault, o.Disk = j.backoff.cause.err, o.Disk || j.backoff.cause.isDiskFull()
	}
	return o
}
