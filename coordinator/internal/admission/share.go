package admission

import (
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// shortKeep is the longest lifetime of the jobs that checkJobShare counts separately.
const shortKeep = 24 * time.Hour

func isShortLived(m *manifest.Manifest) bool { return m.Expires.Sub(m.Created) <= shortKeep }

// JobTable is the pool's room for jobs.
type JobTable struct {
	Jobs  []records.Job // those that count against Limit
	Limit int
}

// JobTable returns how full the table is, for admission, status and the metrics. Every peer, of any version, keeps a job until it
// expires, even a sealed one, and refuses jobs beyond records.MaxJobs.
func (s *Service) JobTable() JobTable {
	return JobTable{Jobs: s.o.Store.Jobs(false), Limit: records.MaxJobs}
}

// Used returns the number of jobs that count against the limit.
func (t JobTable) Used() int { return len(t.Jobs) }

// IsFilling reports whether the operator should act. The alert IdlegridJobTableFilling has the same threshold. It is low, because a
// shorter lifetime takes days to have an effect.
func (t JobTable) IsFilling() bool { return t.Used() > t.Limit*6/10 }

// checkJobShare refuses a job that would take too much of the pool's job table.
//
// Beyond the guaranteed number, a submitter may have only as many jobs as there are free places. One submitter can take half of the
// table, two a third each, and so on, so places remain for others. Short-lived jobs count separately: a submitter who has reached
// the limit can continue with those at once, and their places are free again within a day.
func checkJobShare(m *manifest.Manifest, table JobTable, guaranteed int) error {
	own, free := 0, table.Limit-table.Used()
	for _, j := range table.Jobs {
		if j.Manifest.Submitter == m.Submitter && isShortLived(j.Manifest) == isShortLived(m) {
			own++
		}
	}
	if free > 0 && own < max(free, guaranteed) {
		return nil
	}
	next := table.Jobs[0].Manifest.Expires
	for _, j := range table.Jobs {
		if j.Manifest.Expires.Before(next) {
			next = j.Manifest.Expires
		}
	}
	if free <= 0 {
		return jobs.WithHint(jobs.Errorf(jobs.Exhausted, "the pool keeps %d jobs, the limit; sealed and cancelled jobs count until they expire", table.Used()),
			"the next one expires at %s", wording.ZonedMinute(next))
	}
	err := jobs.Errorf(jobs.Exhausted, "this submitter has %d jobs that have not expired, and the pool has room for only %d more; "+
		"sealed and cancelled jobs count until they expire", own, free)
	if isShortLived(m) {
		return jobs.WithHint(err, "submit fewer jobs of more units; the pool's next job expires at %s", wording.ZonedMinute(next))
	}
	return jobs.WithHint(err, "set keep: 1d in job.yaml or pass --keep 1d to gridctl parallel, because such jobs have a limit of their own; "+
		"or submit fewer jobs of more units")
}
