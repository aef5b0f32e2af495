package records

import (
	"slices"

	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// Revoke takes a newer list of revoked keys: the jobs that their holders submitted are over, and their reports no longer
// count unless they left in good order.
func (s *Store) Revoke(list identity.Revocations) {
	s.holders.revoke(list)
	changes, uncancelled := s.unarchived.revoke(list)
	if err := s.load(uncancelled, s.o.Wall()); err != nil {
		s.log.Error("cannot reload jobs that were cancelled by a revoked key", "err", err)
	}
	_, outdated := s.loaded.revoke(list)
	s.loaded.remove(outdated...)
	s.changed(changes...)
}

// revoke applies a list of revoked keys. It also returns the jobs with a cancellation that no longer counts. They must be loaded
// again, because other peers never accepted it.
func (s *jobSet) revoke(list identity.Revocations) (changes []Change, uncancelled []jobs.JobID) {
	digest := list.Digest()
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.revoked
	s.revoked = list
	for id, job := range s.jobs {
		if !job.cancelled && job.endIfRevoked() {
			changes = append(changes, Change{Job: id, Ended: digest})
		}
		for a := range job.quotas { // Every author has one.
			if shard := job.shards[a.shard]; shard != nil && list.Voids(a.author) && !before.Voids(a.author) {
				shard.useLedger(func(l *ledger.Ledger) { l.Revoke(a.author) })
				changes = append(changes, Change{Job: id})
			}
			if a.kind == stored.KindCancel && !before.Has(a.author) && isLate(list, a.author, job.Manifest) {
				changes, uncancelled = append(changes, Change{Job: id}), append(uncancelled, id)
			}
		}
	}
	return changes, uncancelled
}

// isLate reports whether a cancel does not count: the job is from after its author was revoked. Of jobs from before it
// does, as it may have been said before, and all must agree.
func isLate(list identity.Revocations, by jobs.KeyID, m *manifest.Manifest) bool {
	since, is := list.Since(by)
	return is && m.Created.After(since)
}

func (a accepted) isLateCancel(list identity.Revocations, m *manifest.Manifest) bool {
	return a.key.Kind() == stored.KindCancel && isLate(list, a.Envelope.Signatures[0].Signer(), m)
}

// endsJob reports whether a list cancels a job on a peer, by revoking its submitter or that peer.
func endsJob(list identity.Revocations, self jobs.AgentID, m *manifest.Manifest) bool {
	return list.Has(m.Submitter) || list.Has(self)
}

// endIfRevoked applies endsJob, and returns its result.
func (j *wholeJob) endIfRevoked() bool {
	ends := endsJob(j.set.revoked, j.set.self, j.Manifest)
	if ends {
		j.update(func(s *summary) { s.cancelled = true })
	}
	return ends
}

// Revoked returns the list that counts here.
func (s *Store) Revoked() identity.Revocations { return s.unarchived.revocations() }

func (s *jobSet) revocations() identity.Revocations {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.revoked
}

// forPeople leaves out what revoked agents reported: a client's list of revocations may be out of date.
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
