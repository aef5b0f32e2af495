package job

import (
	"context"
	"slices"

	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// CurrentUnits pulls the reports of some units, and returns their states by number. Without an agent online, it pulls nothing.
func (j *Job) CurrentUnits(ctx context.Context, numbers []uint64) (map[uint64]Unit, error) {
	if err := j.checkNumber(slices.Max(numbers)); err != nil {
		return nil, err
	}
	if connection.HasStewards(j.client.Members()) {
		if err := j.PullRange(ctx, slices.Min(numbers), slices.Max(numbers)+1); err != nil {
			return nil, err
		}
	}
	units := map[uint64]Unit{}
	for _, number := range numbers {
		w, err := j.Window(number, number+1)
		if err != nil {
			return nil, err
		}
		units[number] = w.Units[0]
	}
	return units, nil
}

// StopUnits asks the agents to end those of at most record.MaxStopUnits units that are open. Each is stopped in the run that has
// it now, so a later retry runs it again. It returns whether a stop has to wait for a PC of the job to come online.
func (j *Job) StopUnits(ctx context.Context, units map[uint64]Unit) (anyWaits bool, _ error) {
	byRun := map[jobs.JobID][]uint64{}
	for _, u := range units {
		if u.Status == ledger.Open {
			byRun[u.Run.ID] = append(byRun[u.Run.ID], u.Index)
		}
	}
	for _, run := range j.Runs() {
		if len(byRun[run.ID]) == 0 {
			continue
		}
		slices.Sort(byRun[run.ID])
		waits, err := j.client.Publisher.StopUnits(ctx, run, byRun[run.ID])
		if err != nil {
			return false, err
		}
		anyWaits = anyWaits || waits
	}
	return anyWaits, nil
}
