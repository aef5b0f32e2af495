package records

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"idlegrid/agent/peer/records/internal/archive"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/manifest"
)

// NewestJobs returns the live jobs that are not archived, and up to so many of the newest archived ones. The oldest comes first.
func (q Query) NewestJobs(archived int) ([]Job, error) {
	list := q.s.unarchived.summaries()
	ids, err := q.s.archive.Newest(archive.Submitters{}, archived, func(jobs.JobID) bool { return true })
	if err != nil {
		return nil, err
	}
	list, err = q.withArchived(list, archive.Submitters{}, ids)
	return unexpired(list, q.s.o.Wall()), err
}

// NewestArchived returns up to so many of each submitter's newest archived jobs that have not expired.
func (q Query) NewestArchived(perSubmitter int) ([]jobs.JobID, error) {
	return q.s.archive.NewestOfEach(perSubmitter)
}

// WithIDPrefix returns the live jobs whose IDs begin with at least MinIDPrefix lower-case hexadecimal digits.
func (q Query) WithIDPrefix(prefix string) ([]Job, error) {
	list, err := q.search(&jobFilter{families: map[jobs.JobID]bool{}, prefixes: lists.Set(NameFilter(prefix).GetIdPrefixes())})
	return slices.DeleteFunc(list, func(job Job) bool { return !strings.HasPrefix(job.ID.String(), prefix) }), err
}

// FamilyOf returns the live jobs among an original, its retries and its verification jobs, oldest first. They may have any submitter.
func (q Query) FamilyOf(original jobs.JobID) ([]Job, error) {
	filter := &jobFilter{families: map[jobs.JobID]bool{}}
	filter.addFamily(original)
	return q.search(filter)
}

func (q Query) search(filter *jobFilter) ([]Job, error) {
	list, err := q.selectJobs(q.s.unarchived.summaries(), archive.Submitters{}, filter)
	return unexpired(list, q.s.o.Wall()), err
}

// Original returns the live job that a retry or a verification job runs again.
func (q Query) Original(m *manifest.Manifest) (_ Job, found bool, err error) {
	if m.Rerun == nil {
		return Job{}, false, nil
	}
	if job, found, err := q.findJob(m.Rerun.Of); found || err != nil {
		return job, found, err
	}
	for _, job := range q.s.UnarchivedJobs() { // A verification job has only a hash of the ID.
		if m.IsCheckOf(job.ID) {
			return job, true, nil
		}
	}
	ids, err := q.s.archive.Newest(archive.Submitters(m.Submitter), 1, m.IsCheckOf)
	if len(ids) == 0 {
		return Job{}, false, err
	}
	return q.findJob(ids[0])
}

// findJob is Store.Job without an error for a missing job.
func (q Query) findJob(id jobs.JobID) (_ Job, found bool, err error) {
	job, err := q.s.Job(id)
	if jobs.KindOf(err) == jobs.NotFound {
		return Job{}, false, nil
	}
	return job, err == nil, err
}

// ArchivedBetween returns the archived jobs that expire in a period, which includes its start but not its end. Both are rounded down
// to seconds.
func (s *Store) ArchivedBetween(start, end time.Time) ([]jobs.JobID, error) {
	return s.archive.ExpiringBetween(start, end)
}

// ArchivedIDs returns the archived jobs that are not past their time.
func (s *Store) ArchivedIDs() ([]jobs.JobID, error) {
	return s.ArchivedBetween(archive.EarliestLiveExpiry(s.o.Wall()), time.Unix(math.MaxInt64/2, 0))
}

// withArchived adds those of some jobs to a list that are archived and not in it yet. The list stays sorted by age.
func (q Query) withArchived(list []*summary, of archive.Submitters, ids []jobs.JobID) ([]*summary, error) {
	missing := lists.Set(ids)
	for _, job := range list {
		delete(missing, job.ID)
	}
	archived, err := q.s.archive.Jobs(slices.Collect(maps.Keys(missing)), summaryKinds...)
	if err != nil {
		return nil, err
	}
	revoked := q.s.Revoked()
	for _, found := range archived {
		job, err := summarise(found, revoked, q.s.o.Self)
		if err != nil {
			return nil, err
		}
		if of.Includes(job.Manifest.Submitter) {
			list = append(list, job)
		}
	}
	if len(archived) > 0 {
		slices.SortFunc(list, compareAge)
	}
	return list, nil
}

// selectJobs applies a filter to a list of unarchived jobs and to the archive.
func (q Query) selectJobs(list []*summary, of archive.Submitters, f *jobFilter) ([]*summary, error) {
	candidates, err := q.s.archive.Candidates(f.archiveSearch(of))
	if err != nil {
		return nil, err
	}
	if list, err = q.withArchived(list, of, candidates); err != nil {
		return nil, err
	}
	f.resolve(list, q.s.o.Wall())
	originals := slices.Collect(maps.Keys(f.families))
	reruns, err := q.s.archive.Reruns(originals)
	if err != nil {
		return nil, err
	}
	return q.withArchived(slices.DeleteFunc(list, f.excludes), of, append(originals, reruns...))
}
