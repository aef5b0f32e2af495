package admission

import (
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
)

// unsealedPerOpen times max_jobs_per_submitter bounds a submitter's jobs that are neither sealed nor cancelled. A finished job
// still takes memory on every peer, and room in the PCs' sleep notices, which fit about 700 jobs.
const unsealedPerOpen = 5

// checkJobCount applies max_jobs_per_submitter.
func (s *Service) checkJobCount(submitter jobs.KeyID) error {
	var unsealed, open int
	for _, j := range s.o.Store.RunnableJobs() {
		if j.Manifest.Submitter != submitter {
			continue
		}
		if unsealed++; s.countsAsOpen(j) {
			open++
		}
	}
	const raise = "or ask the operator to raise max_jobs_per_submitter in " + ConfigFile
	switch limit := s.o.Config.MaxJobsPerSubmitter; {
	case unsealed >= unsealedPerOpen*limit:
		return jobs.WithHint(jobs.Errorf(jobs.Exhausted, "this submitter has %d jobs that are neither sealed nor cancelled, the limit", unsealed),
			"seal or cancel those that you no longer need, "+raise)
	case open >= limit:
		return jobs.WithHint(jobs.Errorf(jobs.Exhausted, "this submitter has %d jobs with open units, the limit", open),
			"try again about 10 s after one has finished, cancel one, "+raise)
	}
	return nil
}

// countsAsOpen reports whether a job has open units, or is new and not counted yet. A job from before the coordinator's start is
// presumed finished until a steward answers. Otherwise a restart while the PCs are off would block its submitter.
func (s *Service) countsAsOpen(j records.Job) bool {
	count := s.o.Count(j)
	return count.Open > 0 || !count.Known && !s.jobsAtStart[j.ID]
}
