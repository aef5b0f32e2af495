package worker

import (
	"context"
	"time"

	"idlegrid/jobs"
)

// capacityLife is how long the largest offer stands for the machine's capacity. It is long, so that the capacity does not show
// when the owner comes and goes.
const capacityLife = 24 * time.Hour

// capacity is the largest recent offer.
type capacity struct {
	slots  int    // 0: nothing was offered yet
	memory uint64 // 0: no limit
	at     time.Time
}

func (c *capacity) observe(o *Offer, now time.Time) {
	if o.Slots > 0 && (o.Slots >= c.slots || now.Sub(c.at) > capacityLife) {
		*c = capacity{o.Slots, o.Memory, now}
	}
}

// Obstacles lists what keeps a job from running here, even when the machine is free.
type Obstacles struct {
	Memory, Cores bool  // a unit needs more than this machine offers
	Disk          bool  // there is no room for its files or results
	Stewards      bool  // they do not answer
	Fault         error // why this agent failed to load or run it
}

// Obstacles returns the obstacles of each job. It waits for the worker's next step, until ctx ends.
func (w *Worker) Obstacles(ctx context.Context, ids []jobs.JobID) ([]Obstacles, error) {
	found := make([]Obstacles, len(ids))
	err := w.do(ctx, func(now time.Time) {
		for i, id := range ids {
			found[i] = w.obstacles(id, now)
		}
	})
	return found, err
}

func (w *Worker) obstacles(id jobs.JobID, now time.Time) Obstacles {
	o := Obstacles{Disk: w.unfit && !w.leaving || w.backlog >= maxBacklog}
	s := w.shards[jobs.ShardID{Job: id}]
	if s == nil {
		return o
	}
	if p := w.programs[id]; p != nil && now.Before(s.restUntil) {
		o.Fault = p.fault
	}
	memory := w.memoryFor(s, w.capacity.memory)
	o.Memory = memory > 0 && s.memory() > memory
	o.Cores = s.cores() > w.o.Slots || w.capacity.slots > 0 && s.cores() > w.capacity.slots
	o.Disk = o.Disk || w.lacksRoom(s) || o.Fault != nil && jobs.KindOf(o.Fault) == jobs.Exhausted
	o.Stewards = s.failures > 0 || len(w.stewards(s)) == 0
	return o
}
