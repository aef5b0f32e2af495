package records

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records/internal/archive"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// Job is a live job.
type Job struct {
	ID       jobs.JobID
	Manifest *manifest.Manifest
	Fresh    time.Time // when the coordinator itself handed the manifest over; zero: learned otherwise

	control         *record.Control // the newest; see Control
	operatorControl *record.Control // the newest that an operator signed
	stopped         *[]uint64       // see StoppedUnits; a pointer keeps Job comparable
}

// CompareAge orders jobs as the store lists them, with the oldest first.
func (j Job) CompareAge(other Job) int {
	return cmp.Or(j.Manifest.Created.Compare(other.Manifest.Created), cmp.Compare(j.Manifest.Nonce, other.Manifest.Nonce),
		jobs.Digest(j.ID).Compare(jobs.Digest(other.ID)))
}

func expired(m *manifest.Manifest, now time.Time) bool { return now.After(m.Expires) }

// pastTime reports whether a job has expired on every clock that is right enough.
func pastTime(m *manifest.Manifest, now time.Time) bool {
	return m.Expires.Before(archive.EarliestLiveExpiry(now))
}

func errNoJob(id jobs.JobID) error {
	return jobs.Errorf(jobs.NotFound, "no live job %s is known here", id.Short())
}

// summary is a job without its reports, rulings and fetched packs; compare wholeJob. It means the same for an archived job as for
// one in memory. It is replaced and never modified, so it can be used without a lock.
type summary struct {
	Job
	cancelled bool // or ended by a revocation
	sealed    bool
	records   []listedRecord // the manifest, and then all statements
}

// listedRecord is a record's ID with its sequence; see Cursor. An archived job's records have no sequences of their own.
type listedRecord struct {
	id       jobs.Digest
	sequence uint64
}

// summaryKinds are the statements whose content matters to a summary.
var summaryKinds = []stored.Kind{stored.KindCancel, stored.KindSeal, stored.KindControl, stored.KindStop}

// over reports whether the job was cancelled or sealed, so that none of its units may run.
func (j *summary) over() bool { return j.cancelled || j.sealed }

func compareAge(a, b *summary) int { return a.CompareAge(b.Job) }

// addStatement applies a statement to a summary that is not shared yet.
func (j *summary) addStatement(a accepted) {
	switch p := a.payload.(type) {
	case *record.Cancel:
		j.cancelled = true
	case *record.Seal:
		j.sealed = true
	case *record.Control:
		j.addControl(p, a.Envelope.Signatures[0].Signer())
	case *record.Stop:
		j.addStop(p)
	}
}

// ensureOver cancels an archived job whose end no longer counts, so that it never runs again. The summary is not shared yet.
func (j *summary) ensureOver() { j.cancelled = j.cancelled || !j.sealed }

// summarise returns the summary of an archived job that was read with summaryKinds.
func summarise(job archive.Job, revoked identity.Revocations, self jobs.AgentID) (*summary, error) {
	j := &summary{Job: Job{ID: job.ID, Manifest: job.Manifest}, cancelled: endsJob(revoked, self, job.Manifest)}
	for _, k := range job.Keys {
		j.records = append(j.records, listedRecord{id: k.ID()})
	}
	for _, e := range job.Statements {
		a, err := decodePayload(Record(e.Record), e.Key.ID())
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrRead, stored.Undecodable(e.Key, err))
		}
		if !a.isLateCancel(revoked, job.Manifest) {
			j.addStatement(a)
		}
	}
	j.ensureOver()
	return j, nil
}

func unexpired(list []*summary, now time.Time) (out []Job) {
	out = slices.Grow(out, len(list))
	for _, j := range list {
		if !expired(j.Manifest, now) {
			out = append(out, j.Job)
		}
	}
	return out
}
