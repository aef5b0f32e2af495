package node

import (
	"idlegrid/jobs"
)

// MayReuse implements blobs.ReusePolicy: the jobs of one submitter share their inputs.
func (p PeerPolicy) MayReuse(job, earlier jobs.JobID) bool {
	a, okA := p.Store.ProvenSubmitter(job)
	b, okB := p.Store.ProvenSubmitter(earlier)
	return okA && okB && a == b
}
