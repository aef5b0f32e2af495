package admission

import (
	"bytes"
	"slices"

	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/manifest"
)

// checkRetry refuses a retry if a live retry that its submitter did not know of has some of the same units. known lists the IDs
// of the original job and its retries. A verification job sends none. The caller holds s.retrying.
func (s *Service) checkRetry(id jobs.JobID, m *manifest.Manifest, known [][]byte) error {
	if len(known) == 0 {
		return nil
	}
	units := lists.Set(m.Rerun.Units)
	for _, other := range s.o.Store.RunnableJobs() {
		rerun := other.Manifest.Rerun
		if rerun == nil || rerun.Of != m.Rerun.Of || other.Manifest.Submitter != m.Submitter || other.ID == id {
			continue
		}
		isKnown := slices.ContainsFunc(known, func(k []byte) bool { return bytes.Equal(k, other.ID[:]) })
		if !isKnown && slices.ContainsFunc(rerun.Units, func(n uint64) bool { return units[n] }) {
			return jobs.Errorf(jobs.Exists, "job %s already retries these units", other.ID.Short())
		}
	}
	return nil
}
