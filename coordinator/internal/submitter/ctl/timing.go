package ctl

import (
	"context"
	"time"

	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/timing"
	"idlegrid/jobs/notice"
)

// valuesTimeout limits how long a notice waits for the job's parameters.
const valuesTimeout = 10 * time.Second

// noteTiming prints the notices about a job's long and restarted units. values may be nil.
func noteTiming(con *Console, s job.Status, values func(unit uint64) string) {
	for _, n := range s.TimingNotices(false) {
		con.notify(timingNotice(s, n, values))
	}
}

func timingNotice(s job.Status, n timing.Notice, values func(unit uint64) string) notice.Notice {
	return notice.Infof("job %s (%s): %s", s.Job.Short(), s.Name, n.Message(values)).WithHint(n.Hint)
}

// unitValues returns a function that describes a unit's parameters, and fetches them when it is first called.
func unitValues(ctx context.Context, j *job.Job) func(unit uint64) string {
	var parameters results.Parameters
	return func(unit uint64) string {
		if parameters == nil {
			parameters, _ = fetchParameters(ctx, j) // If they are confidential or offline, the number still names the unit.
		}
		return results.DescribeParameters(parameters, unit)
	}
}

// fetchParameters returns the units' parameters, or results.NoParameters with an error.
func fetchParameters(ctx context.Context, j *job.Job) (results.Parameters, error) {
	ctx, cancel := context.WithTimeout(gridclient.WithoutWaking(ctx), valuesTimeout)
	defer cancel()
	parameters, err := j.Parameters(ctx)
	if err != nil {
		return results.NoParameters{}, err
	}
	return parameters, nil
}
