package records

import (
	"time"

	"idlegrid/agent/peer/records/internal/archive"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// ShortKeep is the longest lifetime of a short-lived job.
const ShortKeep = archive.ShortKeep

// Share is a set of jobs that the coordinator limits together.
type Share struct {
	Submitter  jobs.KeyID
	ShortLived bool
}

// ShareOf returns the share that a job counts towards.
func ShareOf(m *manifest.Manifest) Share {
	return Share(archive.ShareOf(m.Submitter, m.Expires.Sub(m.Created)))
}

// Totals describes a set of jobs. The zero value is the empty set.
type Totals struct {
	Jobs        int
	ByShare     map[Share]int // jobs
	FirstExpiry time.Time

	// These cover only the archived jobs.
	SealedUnits, CancelledUnits uint64
}

// AddJobs adds jobs that are not archived.
func (t *Totals) AddJobs(list ...Job) {
	for _, job := range list {
		t.add(ShareOf(job.Manifest), 1, job.Manifest.Expires)
	}
}

func (t *Totals) add(share Share, count int, firstExpiry time.Time) {
	if t.Jobs == 0 {
		t.ByShare = map[Share]int{}
	}
	if t.Jobs == 0 || firstExpiry.Before(t.FirstExpiry) {
		t.FirstExpiry = firstExpiry
	}
	t.Jobs += count
	t.ByShare[share] += count
}

// Totals returns the totals of all jobs that have not expired. A job that is being archived at this moment may count twice.
func (q Query) Totals() (totals Totals, err error) {
	totals.AddJobs(q.s.UnarchivedJobs()...)
	archived, err := q.s.archive.TotalsSince(q.s.o.Wall())
	if err != nil {
		return Totals{}, err
	}
	for share, count := range archived.ByShare {
		totals.add(Share(share), count, archived.FirstExpiry)
	}
	totals.SealedUnits, totals.CancelledUnits = archived.SealedUnits, archived.CancelledUnits
	return totals, nil
}
