package records

import (
	"maps"
	"math"
	"slices"

	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// Job returns a live job. A job past its time is not found, even before Sweep forgets it.
func (s *Store) Job(id jobs.JobID) (Job, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	j := s.findJob(id)
	if j == nil || expired(j.Manifest, s.o.Wall()) {
		return Job{}, jobs.Errorf(jobs.NotFound, "no live job %s is known here", id.Short())
	}
	return j.Job, nil
}

// Runnable returns nil if units of a job may start: it is live here, and neither cancelled nor sealed.
func (s *Store) Runnable(id jobs.JobID) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	j := s.findJob(id)
	switch {
	case j == nil || expired(j.Manifest, s.o.Wall()):
		return jobs.Errorf(jobs.NotFound, "no live job %s is known here", id.Short())
	case j.dead:
		return jobs.Errorf(jobs.Expired, "job %s was cancelled, or the key of its submitter or of this machine revoked", id.Short())
	case j.sealed:
		return jobs.Errorf(jobs.Expired, "job %s is sealed: its submitter has the results", id.Short())
	}
	return nil
}

// Over says how a live job ended before its time.
func (s *Store) Over(id jobs.JobID) (cancelled, sealed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if j := s.findJob(id); j != nil {
		return j.dead, j.sealed
	}
	return false, false
}

// Fetched reports whether the submitter of a live job has stated that it has a pack.
func (s *Store) Fetched(id jobs.JobID, pack jobs.Digest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	j := s.findJob(id)
	return j != nil && j.fetched[pack]
}

// Expired reports whether a job that is known here is past its time, as the last Sweep saw it.
func (s *Store) Expired(id jobs.JobID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, past := s.ended[id]
	return past
}

// Jobs returns the live jobs, oldest first. With runnable, only those that are neither cancelled nor sealed. Without it, the whole
// archive is read from disk; see UnarchivedJobs, NewestJobs and FamilyOf.
func (s *Store) Jobs(runnable bool) []Job {
	if !runnable {
		return s.NewestJobs(math.MaxInt)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unexpired(slices.DeleteFunc(slices.Clone(s.byAge), (*liveJob).over))
}

// UnarchivedJobs returns the live jobs that are not archived, oldest first.
func (s *Store) UnarchivedJobs() []Job {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unexpired(s.byAge)
}

func (s *Store) unexpired(list []*liveJob) (out []Job) {
	now := s.o.Wall()
	out = slices.Grow(out, len(list))
	for _, j := range list {
		if !expired(j.Manifest, now) {
			out = append(out, j.Job)
		}
	}
	return out
}

// Owner returns the owner in the certificate of an author that is known here; empty: it names none.
func (s *Store) Owner(author jobs.KeyID) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.authors[author].Owner
}

// Author returns whom the certificate that is known here of a key names.
func (s *Store) Author(id jobs.KeyID) (who identity.Caller, known bool) {
	a, known := s.author(id)
	return a.Caller, known
}

// WithLedger calls f with the shard's ledger. The ledger must not leave f, and f must not block.
func (s *Store) WithLedger(shard jobs.ShardID, f func(*ledger.Ledger)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	j := s.loadedJob(shard.Job)
	if j == nil {
		return jobs.Errorf(jobs.NotFound, "no live job %s is known here", shard.Job.Short())
	}
	if shard.Shard >= j.Manifest.Shards() {
		return jobs.Errorf(jobs.Invalid, "job %s has %d shards, no number %d", shard.Job.Short(), j.Manifest.Shards(), shard.Shard)
	}
	s.useLedger(s.ledger(j, shard.Shard), f)
	return nil
}

// SetUnavailable replaces the set of a shard's reports whose packs are lost, see ledger.Ledger.SetUnavailable. It returns by
// how many the open units have grown. The set is neither stored nor sent to peers.
func (s *Store) SetUnavailable(shard jobs.ShardID, reports map[jobs.Digest]bool) (reopened uint64) {
	now := s.o.Wall()
	changed := false
	s.mu.Lock()
	if j := s.jobs[shard.Job]; j != nil && j.ledgers[shard.Shard] != nil {
		l := j.ledgers[shard.Shard]
		before := l.Counts(now).Open
		changed = !maps.Equal(l.Unavailable(), reports)
		l.SetUnavailable(reports)
		reopened = max(l.Counts(now).Open, before) - before
	}
	s.mu.Unlock()
	if changed {
		s.changed(Change{Job: shard.Job})
	}
	return reopened
}

// OwnShards returns the shards that hold at least one record, of the live jobs that are not archived.
func (s *Store) OwnShards() []jobs.ShardID {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []jobs.ShardID
	for scope := range s.scopes {
		if scope.Reports && !s.jobs[scope.Shard.Job].archived {
			out = append(out, scope.Shard)
		}
	}
	return out
}

// Get returns a record with the chains of its signers, as it is offered to others.
func (s *Store) Get(id jobs.Digest) (Offer, error) {
	s.mu.Lock()
	k, ok := s.findKey(id)
	s.mu.Unlock()
	if !ok {
		return Offer{}, jobs.Errorf(jobs.NotFound, "no record %s is kept here", id)
	}
	r, err := s.read(k)
	return s.withChains(r), err
}

func (s *Store) withChains(r Record) Offer {
	o := Offer{Record: r}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sig := range r.Envelope.Signatures {
		if a, ok := s.authors[sig.Signer()]; ok {
			o.Chains = append(o.Chains, a.chain)
		}
	}
	return o
}
