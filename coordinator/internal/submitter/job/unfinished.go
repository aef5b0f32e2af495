package job

import (
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/steward"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/timing"
	gridv1 "idlegrid/proto/grid/v1"
)

// parallelListings bounds the shards whose units are requested at the same time.
const parallelListings = 4

// Unfinished lists a job's open units, those with the longest run times first.
type Unfinished struct {
	Units []UnfinishedUnit
	Total uint64 // including those that are not listed
}

// Unlisted returns the number of open units that the list omits.
func (u Unfinished) Unlisted() uint64 { return u.Total - uint64(len(u.Units)) }

// UnfinishedUnit is an open unit. It reveals no PC, and does not change while the unit is frozen under its lease.
type UnfinishedUnit struct {
	Number uint64 `json:"unit"`
	State  string `json:"state"` // waiting, leased, running or stopping
	// Seconds is the length of the unit's longest run, rounded down to a minute. It is nil if no run is known.
	Seconds  *uint64 `json:"run_seconds,omitempty"`
	Restarts uint32  `json:"restarts"`

	listed *gridv1.UnfinishedUnit // for sorting
}

// RunTimeText returns Seconds for a table.
func (u UnfinishedUnit) RunTimeText() string {
	switch {
	case u.Seconds == nil:
		return "-"
	case *u.Seconds == 0:
		return "<1m"
	}
	return timing.Duration(*u.Seconds)
}

// Unfinished asks the stewards of the selected runs for at most so many open units.
func (j *Job) Unfinished(ctx context.Context, most int) (all Unfinished, _ error) {
	var mu sync.Mutex // guards all
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelListings)
	for _, run := range j.liveRuns(j.selectedAmong(j.client.Jobs.Store.UnarchivedJobs())) {
		if current, err := j.client.Jobs.Store.Job(run.ID); err == nil { // It may have newer Stop records. An error means that it has just expired.
			run = current
		}
		for shard := range run.Manifest.Shards() {
			group.Go(func() error {
				list, err := j.client.Progress.UnfinishedUnits(ctx, run, shard, most)
				mu.Lock()
				defer mu.Unlock()
				j.mergeUnfinished(&all, run, list, most)
				return err
			})
		}
	}
	err := group.Wait()
	return all, err
}

func (j *Job) mergeUnfinished(all *Unfinished, run records.Job, list progress.Unfinished, most int) {
	all.Total += list.Total
	for _, listed := range list.Units {
		u := UnfinishedUnit{Number: j.NumberOf(run, listed.GetUnit()), State: stateOf(run, listed), Restarts: listed.GetRestarts(), listed: listed}
		if listed.GetMinutes() > 0 || listed.GetState() == gridv1.UnitState_UNIT_STATE_RUNNING {
			u.Seconds = new(60 * uint64(listed.GetMinutes()))
		}
		listed.Unit = u.Number
		all.Units = append(all.Units, u)
	}
	slices.SortFunc(all.Units, func(a, b UnfinishedUnit) int { return steward.CompareUnfinished(a.listed, b.listed) })
	all.Units = all.Units[:min(len(all.Units), most)]
}

func stateOf(run records.Job, u *gridv1.UnfinishedUnit) string {
	switch {
	case run.IsStopped(u.GetUnit()):
		return "stopping"
	case u.GetState() == gridv1.UnitState_UNIT_STATE_RUNNING:
		return "running"
	case u.GetState() == gridv1.UnitState_UNIT_STATE_LEASED:
		return "leased"
	}
	return "waiting"
}
