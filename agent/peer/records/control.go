package records

import (
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// maxControls bounds the Control records that one person can add to a job.
const maxControls = 1000

// Control returns the job's settings as of when the Job was read from the store.
func (j Job) Control() record.Control {
	if j.control != nil {
		return *j.control
	}
	return record.Control{Job: j.ID, Priority: j.Manifest.Priority}
}

// HasFailureLimit reports whether failed units can put the job on hold.
func (j Job) HasFailureLimit() bool {
	limit := j.Manifest.MaxFailures
	return (limit > 0 || limit == manifest.HoldIfFirstFail) && !j.Control().IgnoreFailures
}

// FailureLimitReached reports whether a shard with these counts of units is on hold for its failures.
func (j Job) FailureLimitReached(accepted, failed uint64) bool {
	if !j.HasFailureLimit() {
		return false
	}
	if limit := j.Manifest.MaxFailures; limit > 0 {
		return failed >= uint64(limit)
	}
	return accepted == 0 && failed >= manifest.FirstFailures
}
