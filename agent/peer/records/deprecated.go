package records

import (
	"math"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

// The released forms of Query's lookups cannot return an error. They log it instead.

func (s *Store) logReadError(err error) {
	if err != nil {
		s.log.Warn("cannot read an archived job", "err", err)
	}
}

// Jobs returns the live jobs, oldest first. With runnable, only those that are neither cancelled nor sealed.
//
// Deprecated: Use RunnableJobs, UnarchivedJobs or Query.NewestJobs.
func (s *Store) Jobs(runnable bool) []Job {
	if runnable {
		return s.RunnableJobs()
	}
	return s.NewestJobs(math.MaxInt)
}

// Keeps returns true after a read error.
//
// Deprecated: Use Query.Keeps.
func (s *Store) Keeps(job jobs.JobID) bool {
	keeps, err := s.Query().Keeps(job)
	s.logReadError(err)
	return keeps || err != nil
}

// IsEmpty returns the zero value after a read error.
//
// Deprecated: Use Query.IsEmpty.
func (s *Store) IsEmpty() bool {
	empty, err := s.Query().IsEmpty()
	s.logReadError(err)
	return empty
}

// NewestJobs returns the zero value after a read error.
//
// Deprecated: Use Query.NewestJobs.
func (s *Store) NewestJobs(archived int) []Job {
	list, err := s.Query().NewestJobs(archived)
	s.logReadError(err)
	return list
}

// NewestArchived returns the zero value after a read error.
//
// Deprecated: Use Query.NewestArchived.
func (s *Store) NewestArchived(perSubmitter int) []jobs.JobID {
	ids, err := s.Query().NewestArchived(perSubmitter)
	s.logReadError(err)
	return ids
}

// WithIDPrefix returns the zero value after a read error.
//
// Deprecated: Use Query.WithIDPrefix.
func (s *Store) WithIDPrefix(prefix string) []Job {
	list, err := s.Query().WithIDPrefix(prefix)
	s.logReadError(err)
	return list
}

// FamilyOf returns the zero value after a read error.
//
// Deprecated: Use Query.FamilyOf.
func (s *Store) FamilyOf(original jobs.JobID) []Job {
	list, err := s.Query().FamilyOf(original)
	s.logReadError(err)
	return list
}

// Original returns the zero value after a read error.
//
// Deprecated: Use Query.Original.
func (s *Store) Original(m *manifest.Manifest) (Job, bool) {
	job, found, err := s.Query().Original(m)
	s.logReadError(err)
	return job, found
}

// Totals returns the zero value after a read error.
//
// Deprecated: Use Query.Totals.
func (s *Store) Totals() Totals {
	totals, err := s.Query().Totals()
	s.logReadError(err)
	return totals
}

// Tally returns the zero value after a read error.
//
// Deprecated: Use Query.Tally.
func (s *Store) Tally(job jobs.JobID) *gridv1.Tally {
	tally, err := s.Query().Tally(job)
	s.logReadError(err)
	return tally
}

// ShardTally returns the zero value after a read error.
//
// Deprecated: Use Query.ShardTally.
func (s *Store) ShardTally(shard jobs.ShardID) *gridv1.ShardTally {
	tally, err := s.Query().ShardTally(shard)
	s.logReadError(err)
	return tally
}

// Has returns the zero value after a read error.
//
// Deprecated: Use Query.Has.
func (s *Store) Has(id jobs.Digest) bool {
	has, err := s.Query().Has(id)
	s.logReadError(err)
	return has
}

// Digest returns the zero value after a read error.
//
// Deprecated: Use Query.Digest.
func (s *Store) Digest(scope Scope) jobs.Digest {
	digest, err := s.Query().Digest(scope)
	s.logReadError(err)
	return digest
}

// IDs returns the zero value after a read error.
//
// Deprecated: Use Query.IDs.
func (s *Store) IDs(scope Scope) []jobs.Digest {
	ids, err := s.Query().IDs(scope)
	s.logReadError(err)
	return ids
}

// StatementIDs returns the zero value after a read error.
//
// Deprecated: Use Query.StatementIDs.
func (s *Store) StatementIDs(id jobs.JobID) []jobs.Digest {
	ids, err := s.Query().StatementIDs(id)
	s.logReadError(err)
	return ids
}

// WithDeletableBlobs returns the zero value after a read error.
//
// Deprecated: Use Query.WithDeletableBlobs.
func (s *Store) WithDeletableBlobs(list []jobs.JobID, now time.Time) []jobs.JobID {
	found, err := s.Query().WithDeletableBlobs(list, now)
	s.logReadError(err)
	return found
}

// Over returns the zero value after a read error.
//
// Deprecated: Use Query.Over.
func (s *Store) Over(id jobs.JobID) (cancelled, sealed bool) {
	cancelled, sealed, err := s.Query().Over(id)
	s.logReadError(err)
	return cancelled, sealed
}

// Fetched returns the zero value after a read error.
//
// Deprecated: Use Query.Fetched.
func (s *Store) Fetched(id jobs.JobID, pack jobs.Digest) bool {
	fetched, err := s.Query().Fetched(id, pack)
	s.logReadError(err)
	return fetched
}
