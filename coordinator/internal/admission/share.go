package admission

import (
	"cmp"
	"fmt"
	"slices"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// maxLiveJobs bounds the jobs that have not expired, including the archived ones. Each takes a few kilobytes of every PC's disk.
const maxLiveJobs = 250_000

// JobTable is one of the pool's limits on jobs.
type JobTable struct {
	records.Totals // of the jobs that count against Limit
	Limit          int
	// Unfinished is set for the limit that archived jobs do not count against.
	Unfinished bool
}

// jobTables returns the limit on all live jobs, and that on the jobs in each peer's memory.
func jobTables(all records.Totals, unarchived []records.Job) []JobTable {
	inMemory := JobTable{Limit: records.MaxJobs, Unfinished: true}
	inMemory.AddJobs(unarchived...)
	return []JobTable{{Totals: all, Limit: maxLiveJobs}, inMemory}
}

// JobTables returns the pool's limits, for admission and status.
func (s *Service) JobTables() ([]JobTable, error) {
	totals, err := s.o.Store.Query().Totals()
	if err != nil {
		return nil, err
	}
	return jobTables(totals, s.o.Store.UnarchivedJobs()), nil
}

// JobTable returns the fullest of the JobTables.
func (s *Service) JobTable() (JobTable, error) {
	tables, err := s.JobTables()
	if err != nil {
		return JobTable{}, err
	}
	return slices.MaxFunc(tables, func(a, b JobTable) int { return cmp.Compare(a.fill(), b.fill()) }), nil
}

func (t JobTable) fill() float64 { return float64(t.Jobs) / float64(t.Limit) }

// Problem tells the operator what to do about the table, or is empty. The alert IdlegridJobTableFilling has the same threshold. It
// is low, because a shorter lifetime takes days to have an effect.
func (t JobTable) Problem() string {
	switch {
	case t.fill() <= 0.6:
		return ""
	case t.Unfinished:
		return fmt.Sprintf("the pool has %d of at most %d unfinished jobs, and refuses new ones at that limit: have submitters seal or cancel jobs, "+
			"or lower max_jobs_per_submitter in %s", t.Jobs, t.Limit, ConfigFile)
	}
	return fmt.Sprintf("the pool keeps %d of at most %d jobs, and refuses new ones at that limit: lower max_keep_days in %s, so that new jobs expire sooner",
		t.Jobs, t.Limit, ConfigFile)
}

// checkJobShare refuses a job that would take too much of the pool's job table.
//
// Beyond the guaranteed number, a submitter may have only as many jobs as there are free places. One submitter can take half of the
// table, two a third each, and so on, so places remain for others. Short-lived jobs count separately: a submitter who has reached
// the limit can continue with those at once, and their places are free again within a day.
func checkJobShare(m *manifest.Manifest, table JobTable, guaranteed int) error {
	share, next := records.ShareOf(m), table.FirstExpiry
	own, free := table.ByShare[share], table.Limit-table.Jobs
	if free > 0 && own < max(free, guaranteed) {
		return nil
	}
	if table.Unfinished {
		return jobs.WithHint(jobs.Errorf(jobs.Exhausted, "the pool has %d of at most %d unfinished jobs, and %d are this submitter's", table.Jobs, table.Limit, own),
			"seal or cancel jobs; they stop counting about a minute later")
	}
	const reason = "sealed and cancelled jobs count until they expire"
	if free <= 0 {
		return jobs.WithHint(jobs.Errorf(jobs.Exhausted, "the pool keeps %d jobs, the limit; %s", table.Jobs, reason),
			"the next one expires at %s", wording.ZonedMinute(next))
	}
	err := jobs.Errorf(jobs.Exhausted, "this submitter has %d jobs that have not expired, and the pool has room for only %d more; %s", own, free, reason)
	if share.ShortLived {
		return jobs.WithHint(err, "submit fewer jobs of more units; the pool's next job expires at %s", wording.ZonedMinute(next))
	}
	return jobs.WithHint(err, "set keep: 1d in job.yaml or pass --keep 1d to gridctl parallel, because such jobs have a limit of their own; "+
		"or submit fewer jobs of more units")
}
