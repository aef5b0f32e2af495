package node

import (
	"idlegrid/jobs"
)

// MayReuse implements blobs.ReusePolicy: the jobs of one submitter share their inputs.
func (p PeerPolicy) MayReuse(job, earlier jobs.JobID) bool {
	a, errA := p.Store.Job(job)
	b, errB := p.Store.Job(earlier)
	return errA == nil && errB == nil && a.Manifest.Submitter == b.Manifest.Submitter
}
