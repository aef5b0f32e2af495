package records

import (
	"cmp"
	"slices"

	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// Job returns a live job. An expired job is not found, even before Sweep forgets it. Any error of another kind than jobs.NotFound is
// an ErrRead.
func (s *Store) Job(id jobs.JobID) (Job, error) {
	job, err := s.Query().unexpiredSummary(id)
	if err != nil {
		return Job{}, err
	}
	return job.Job, nil
}

// ProvenSubmitter returns the submitter of a live job, for policies that cannot return an error. It logs a read error, so false does
// not mean that the job is missing.
func (s *Store) ProvenSubmitter(id jobs.JobID) (jobs.KeyID, bool) {
	job, err := s.Job(id)
	if err == nil {
		return job.Manifest.Submitter, true
	}
	if jobs.KindOf(err) != jobs.NotFound {
		s.log.Warn("cannot read the submitter of a job", "job", id, "err", err)
	}
	return jobs.KeyID{}, false
}

// Runnable returns nil if units of a job may start: it is live here, and neither cancelled nor sealed. Such a job is in memory, so
// even an ErrRead means that it is not runnable.
func (s *Store) Runnable(id jobs.JobID) error {
	switch job, err := s.Query().unexpiredSummary(id); {
	case err != nil:
		return err
	case job.cancelled:
		return jobs.Errorf(jobs.Expired, "job %s was cancelled, or the key of its submitter or of this machine revoked", id.Short())
	case job.sealed:
		return jobs.Errorf(jobs.Expired, "job %s is sealed: its submitter has the results", id.Short())
	}
	return nil
}

// IsRunnable reports whether Runnable returns nil. It never reads the file.
func (s *Store) IsRunnable(id jobs.JobID) bool {
	job := s.unarchived.summary(id)
	return job != nil && !job.over() && !expired(job.Manifest, s.o.Wall())
}

// Expired reports whether an unarchived job is past its time, as the last Sweep saw it.
func (s *Store) Expired(id jobs.JobID) bool {
	_, expired := s.unarchived.state(id)
	return expired
}

// RunnableJobs returns the live jobs that are neither cancelled nor sealed, oldest first.
func (s *Store) RunnableJobs() []Job {
	return unexpired(slices.DeleteFunc(s.unarchived.summaries(), (*summary).over), s.o.Wall())
}

// UnarchivedJobs returns the live jobs that are not archived, oldest first. A Reader archives none.
func (s *Store) UnarchivedJobs() []Job { return unexpired(s.unarchived.summaries(), s.o.Wall()) }

// UnarchivedOver is Query.Over for the jobs that are not archived, which cannot fail.
func (s *Store) UnarchivedOver(id jobs.JobID) (cancelled, sealed bool) {
	s.unarchived.with(id, func(job *wholeJob) { cancelled, sealed = job.cancelled, job.sealed })
	return cancelled, sealed
}

// withWholeJob calls use under the lock of the job's set. It loads an archived job.
func (s *Store) withWholeJob(id jobs.JobID, use func(*wholeJob) error) (err error) {
	if s.Query().inMemory(id, func(job *wholeJob) { job.unused, err = false, use(job) }) {
		return err
	}
	if isArchived, err := s.archive.Contains(id); !isArchived {
		return cmp.Or(err, errNoJob(id))
	}
	displaced, err := s.loaded.withLoaded(id, s.o.Wall(), use)
	if err := s.deleteRecords(displaced); err != nil { // A full disk must not fail a read.
		s.log.Warn("cannot delete records beyond their quota; the job's next load retries", "job", id, "err", err)
	}
	return err
}

// WithLedger calls f with the shard's ledger. The ledger must not leave f, and f must not block. A ledger reads reports while it is
// used, so an ErrRead can come after f has run. The caller must then discard what f has seen.
//
// An archived job is loaded first, which can be slow; see WithUnarchivedLedger.
func (s *Store) WithLedger(shard jobs.ShardID, f func(*ledger.Ledger)) error {
	return s.withWholeJob(shard.Job, func(job *wholeJob) error { return job.withLedger(shard.Shard, f) })
}

// WithUnarchivedLedger is WithLedger for a caller that other jobs wait for. It does not find an archived job.
func (s *Store) WithUnarchivedLedger(shard jobs.ShardID, f func(*ledger.Ledger)) (err error) {
	if !s.unarchived.with(shard.Job, func(job *wholeJob) { err = job.withLedger(shard.Shard, f) }) {
		return errNoJob(shard.Job)
	}
	return err
}

// SetUnavailable replaces the set of an unarchived shard's reports whose packs are lost, see ledger.Ledger.SetUnavailable. It returns by
// how many the open units have grown. The set is neither stored nor sent to peers.
func (s *Store) SetUnavailable(shard jobs.ShardID, reports map[jobs.Digest]bool) (reopened uint64) {
	now := s.o.Wall()
	changed := false
	s.unarchived.with(shard.Job, func(job *wholeJob) {
		if listed := job.shards[shard.Shard]; listed != nil {
			changed, reopened = listed.setUnavailable(reports, now)
		}
	})
	if changed {
		s.changed(Change{Job: shard.Job})
	}
	return reopened
}

// OwnShards returns the shards that hold at least one record, of the live jobs that are not archived.
func (s *Store) OwnShards() []jobs.ShardID { return s.unarchived.shardsWithReports() }

// Get returns a record with the chains of its signers, as it is offered to others. It finds the same records as Query.Has.
func (s *Store) Get(id jobs.Digest) (WithChains, error) {
	k, err := s.Query().keyOf(id)
	if err != nil {
		return WithChains{}, err
	}
	r, err := stored.Read(s.db, k)
	if r == nil {
		return WithChains{}, cmp.Or(err, errNoRecord(id))
	}
	return s.authors.withChains(Record(*r)), nil
}
