package records

import (
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// maxControls bounds the Control records, and the Stop records, that one person can add to a job.
const maxControls = 1000

// addControl folds a verified record into the job. A signer other than the submitter is an operator.
func (j *Job) addControl(c *record.Control, signer jobs.KeyID) {
	if j.control == nil || c.Replaces(j.control) {
		j.control = c
	}
	if signer != j.Manifest.Submitter && (j.operatorControl == nil || c.Replaces(j.operatorControl)) {
		j.operatorControl = c
	}
}

// Control returns the job's settings as of when the Job was read from the store. They are those of the newest record, except
// that an operator's hold lasts until an operator releases it.
func (j Job) Control() record.Control {
	if j.control == nil {
		return record.Control{Job: j.ID, Priority: j.Manifest.Priority}
	}
	c := *j.control
	c.Held = c.Held || j.OperatorControl().Held
	return c
}

// OperatorControl returns the newest settings that an operator signed, or the zero value.
func (j Job) OperatorControl() record.Control {
	if j.operatorControl == nil {
		return record.Control{}
	}
	return *j.operatorControl
}

// CheckControl returns an error if the job's submitter is about to release an operator's hold, which would have no effect.
func (j Job) CheckControl(c record.Control, signer jobs.KeyID) error {
	if current := j.Control(); signer != j.Manifest.Submitter || c.Held || !j.OperatorControl().Held || !c.Replaces(&current) {
		return nil
	}
	return jobs.WithHint(jobs.Errorf(jobs.Denied, "job %s is held by an operator, and only an operator can release it", j.ID.Short()),
		"ask an operator to run: gridctl release %s", j.ID.Short())
}

// HasFailureLimit reports whether failed units can put the job on hold.
func (j Job) HasFailureLimit() bool {
	limit := j.Manifest.MaxFailures
	return (limit > 0 || limit == manifest.HoldIfFirstFail) && !j.Control().IgnoreFailures
}

// HeldForFailures reports whether a shard with these counts of units is on hold for its failures. The default limit looks for a
// broken program, so it ignores quiet exits. Stopped units never count.
func (j Job) HeldForFailures(c ledger.Counts) bool {
	if !j.HasFailureLimit() {
		return false
	}
	if limit := j.Manifest.MaxFailures; limit > 0 {
		return c.Failed-c.Stopped >= uint64(limit)
	}
	return c.Accepted == 0 && c.Failed-c.Stopped-c.QuietExits >= manifest.FirstFailures
}
