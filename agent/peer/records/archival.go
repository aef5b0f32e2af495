package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records/internal/archive"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// archival is a verified tally.
type archival struct {
	accepted
	missing []accepted // the job's manifest and ends, if they came with the tally and are new here
}

// addTallies verifies tallies and archives their jobs. It takes missing manifests, seals and cancellations from the other offers.
func (s *Store) addTallies(ctx context.Context, tallies, offers []WithChains) (kept []jobs.Digest, refused []Refusal, err error) {
	if len(tallies) == 0 {
		return nil, nil, nil
	}
	var add []archival
	offered := manifestsAndEnds(offers)
	for _, o := range tallies {
		switch a, err := s.verifyTally(o, offered); {
		case errors.Is(err, ErrRead):
			return nil, refused, err
		case err != nil:
			refused = append(refused, refusal(o.Envelope.ID(), err))
		default:
			add = append(add, a)
		}
	}
	for part := range slices.Chunk(add, jobsPerTransaction) {
		if err := ctx.Err(); err != nil {
			return kept, refused, err
		}
		if err := s.writeTallies(part); err != nil {
			return kept, refused, fmt.Errorf("archive jobs: %w", err)
		}
		for _, a := range part {
			kept = append(kept, a.id)
		}
	}
	return kept, refused, nil
}

type jobAndType struct {
	job jobs.JobID
	typ string
}

// manifestsAndEnds indexes those offers, unverified. Add refuses the malformed ones later.
func manifestsAndEnds(offers []WithChains) map[jobAndType]WithChains {
	found := map[jobAndType]WithChains{}
	for _, o := range offers {
		switch typ := o.Envelope.Type; typ {
		case record.TypeManifest:
			found[jobAndType{jobs.JobID(o.Envelope.ID()), typ}] = o
		case record.TypeSeal, record.TypeCancel:
			if job, err := record.JobOf(o.Envelope.Payload); err == nil {
				found[jobAndType{job, typ}] = o
			}
		}
	}
	return found
}

// verifyTally checks that a coordinator has signed a tally, and that its job has ended.
func (s *Store) verifyTally(o WithChains, offered map[jobAndType]WithChains) (a archival, err error) {
	if s.o.Reader || len(o.Chains) > maxSigners {
		return a, jobs.Errorf(jobs.Invalid, "only peers store a tally, with at most %d chains", maxSigners)
	}
	tally, err := archive.DecodeTally(o.Envelope.Payload)
	if err != nil {
		return a, err
	}
	a.Envelope, a.id, a.job = o.Envelope, o.Envelope.ID(), jobs.JobID(tally.GetJob())
	if err := s.learnChains(&a.accepted, o.Chains); err != nil {
		return a, err
	}
	who, err := s.onlySigner(&a.accepted)
	if err != nil {
		return a, err
	}
	if who.Role != peer.Coordinator {
		return a, jobs.Errorf(jobs.Denied, "tally by the %s %s, expected a coordinator", who.Role, who.ID.Short())
	}
	job, err := s.jobOfTally(&a, offered)
	if err != nil {
		return a, err
	}
	if n := len(tally.GetShards()); n != int(job.Manifest.Shards()) {
		return a, jobs.Errorf(jobs.Invalid, "tally of %d shards, job %s has %d", n, job.ID.Short(), job.Manifest.Shards())
	}
	a.submitter = job.Manifest.Submitter
	err = s.requireEnd(&a, job, offered)
	return a, err
}

// jobOfTally returns a tally's job from the store or from the offers.
func (s *Store) jobOfTally(a *archival, offered map[jobAndType]WithChains) (*summary, error) {
	if known, err := s.Query().summary(a.job); known != nil || err != nil {
		return known, err
	}
	o, ok := offered[jobAndType{a.job, record.TypeManifest}]
	if !ok {
		return nil, errNoJob(a.job)
	}
	decoded, err := s.decodeOffer(o)
	if err != nil {
		return nil, err
	}
	m := decoded.payload.(*manifest.Manifest)
	a.missing = append(a.missing, decoded)
	return &summary{Job: Job{ID: a.job, Manifest: m}}, s.verifyManifest(&decoded, m, s.o.Wall())
}

// requireEnd returns an error unless the store or the offers show that a tally's job has ended.
func (s *Store) requireEnd(a *archival, job *summary, offered map[jobAndType]WithChains) error {
	if job.over() {
		return nil
	}
	ended := s.Revoked().Has(job.Manifest.Submitter)
	for _, typ := range []string{record.TypeCancel, record.TypeSeal} {
		o, ok := offered[jobAndType{job.ID, typ}]
		if !ok {
			continue
		}
		if end, err := s.decodeOffer(o); err == nil && s.verifyStatement(&end, job.Job) == nil { // Otherwise Add refuses it later.
			a.missing, ended = append(a.missing, end), true
		}
	}
	if !ended {
		return jobs.Errorf(jobs.Unavailable, "job %s has a tally, but is not known here to have ended", job.ID.Short())
	}
	return nil
}

// writeTallies archives jobs, and announces the changes.
func (s *Store) writeTallies(add []archival) error {
	var changes []Change
	anyLeftMemory := false
	err := s.update(s.db.Update, func(tx *stored.Tx) error {
		for _, a := range add {
			changed, err := s.putTally(tx, a)
			if err != nil {
				return err
			}
			if changed {
				tx.DB.AfterCommit(func() {
					wasInMemory := s.unarchived.removeArchived(a)
					changes, anyLeftMemory = append(changes, a.changes(wasInMemory)...), anyLeftMemory || wasInMemory
				})
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, a := range add {
		if len(a.missing) > 0 { // Another tally may have come first, and a reader may have loaded the job without these records.
			s.loaded.remove(a.job)
		}
	}
	s.changed(changes...)
	if anyLeftMemory && s.o.OnStatement != nil {
		s.o.OnStatement()
	}
	return nil
}

// putTally writes a tally with its missing records, and reports whether anything has changed.
func (s *Store) putTally(tx *stored.Tx, a archival) (changed bool, err error) {
	if _, err := s.put(tx, a.missing); err != nil {
		return false, err
	}
	kept, err := s.archive.PutTally(tx, a.Envelope)
	return kept || len(a.missing) > 0, cmp.Or(err, s.authors.put(tx, a.newAuthors))
}

// changes returns the changes of a written tally. The end of a job that was unknown here is not one.
func (a archival) changes(wasInMemory bool) (changes []Change) {
	if wasInMemory {
		changes = lists.Map(a.missing, accepted.change)
	}
	return append(changes, Change{Job: a.job, Archived: true})
}
