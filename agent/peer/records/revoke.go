package records

import (
	"slices"

	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// revoked ends a job as a cancel does: its submitter has no part in the grid any more, or this peer has none.
type revoked struct{}

// Revoke takes a newer list of revoked keys: the jobs that their holders submitted are over, and their reports no longer
// count unless they left in good order.
func (s *Store) Revoke(list identity.Revocations) {
	digest := list.Digest()
	changes := map[Change]struct{}{}
	s.mu.Lock()
	s.unloadArchived()
	before := s.revoked
	s.revoked = list
	for _, r := range list.All() {
		delete(s.holders.last, r.Key) // its copies of blobs are none
	}
	for id, j := range s.jobs {
		if !j.dead && s.endRevoked(j) {
			changes[Change{Job: id, Ended: digest}] = struct{}{}
		}
	}
	for a := range s.used { // all who have said something
		job := s.jobs[a.shard.Job]
		if job == nil || job.ledgers[a.shard.Shard] == nil || !list.Voids(a.author) || before.Voids(a.author) {
			continue
		}
		job.ledgers[a.shard.Shard].Revoke(a.author)
		changes[Change{Job: a.shard.Job}] = struct{}{}
	}
	for _, id := range s.lateCancels(before) {
		changes[Change{Job: id}] = struct{}{}
	}
	s.mu.Unlock()
	for c := range changes {
		s.changed(c)
	}
}

// isLate reports whether a cancel does not count: the job is from after its author was revoked. Of jobs from before it
// does, as it may have been said before, and all must agree.
func isLate(list identity.Revocations, by jobs.KeyID, m *manifest.Manifest) bool {
	since, is := list.Since(by)
	return is && m.Created.After(since)
}

// lateCancels takes back the cancels that came before word that they do not count, as others never took them, and returns
// their jobs. These are read again from disk. The caller holds the lock.
func (s *Store) lateCancels(before identity.Revocations) (back []jobs.JobID) {
	for a := range s.used {
		job := s.jobs[a.shard.Job]
		if a.kind == kindCancel && job != nil && !before.Has(a.author) && isLate(s.revoked, a.author, job.Manifest) {
			back = append(back, job.ID)
		}
	}
	s.dropJobs(func(j *liveJob) bool { return slices.Contains(back, j.ID) })
	if len(back) == 0 {
		return nil
	}
	if _, err := s.load(s.o.Wall()); err != nil {
		s.log.Error("cannot reload jobs that were cancelled by a revoked key", "err", err)
	}
	return back
}

// endRevoked ends a job if somebody was revoked without whom it cannot be, and reports whether it did. The caller holds
// the lock or is alone.
func (s *Store) endRevoked(j *liveJob) bool {
	if !s.revoked.Has(j.Manifest.Submitter) && !s.revoked.Has(s.o.Self) {
		return false
	}
	j.addCommon(commonRecord{payload: revoked{}})
	return true
}

// Revoked returns the list that counts here.
func (s *Store) Revoked() identity.Revocations {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.revoked
}

// Certified returns all whose certificates are known here, see KeepAuthor.
func (s *Store) Certified() []identity.Caller {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []identity.Caller
	for _, a := range s.authors {
		out = append(out, a.Caller)
	}
	return out
}

// forPeople leaves out what revoked agents reported: released clients do not have the list, and count what they get.
func (s *Store) forPeople(batch []*gridv1.Record) []*gridv1.Record {
	list := s.Revoked()
	return slices.DeleteFunc(batch, func(r *gridv1.Record) bool {
		e := r.GetEnvelope()
		signed := func(sig *gridv1.Signature) bool { return list.Voids(jobs.KeyID(jobs.DigestOf(sig.GetPublicKey()))) }
		if e.GetPayloadType() != record.TypeReport || !slices.ContainsFunc(e.GetSignatures(), signed) {
			return false
		}
		report, err := record.DecodeReport(e.GetPayload()) // others may have signed it, too
		return err == nil && list.Voids(report.Author)
	})
}
