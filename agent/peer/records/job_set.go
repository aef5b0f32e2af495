package records

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"

	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records/internal/archive"
	"idlegrid/agent/peer/records/internal/dbfile"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// jobSet is whole jobs in memory, under one lock. A Store has one set for the unarchived jobs and another for the archived jobs in use,
// so that loading an archived job never delays leases or reports.
//
// A set reads the file, but never writes it: a commit may be waiting for the set's lock. Methods whose names end in Locked, and all
// methods of wholeJob, need the lock.
type jobSet struct {
	db      *dbfile.DB
	authors *authors
	self    jobs.AgentID
	log     *slog.Logger

	mu       sync.Mutex // guards everything below, and the jobs
	jobs     map[jobs.JobID]*wholeJob
	byAge    []*wholeJob // oldest first
	index    map[jobs.Digest]stored.Key
	common   *scopeIDs // all manifests and statements
	sequence uint64    // of the newest record; see Cursor
	revoked  identity.Revocations

	loadedEntries int // see countEntriesLocked
	peakRecords   int // see shrinkMapsLocked
}

func newJobSet(db *dbfile.DB, authors *authors, self jobs.AgentID, revoked identity.Revocations, log *slog.Logger) *jobSet {
	return &jobSet{
		db: db, authors: authors, self: self, log: log, revoked: revoked, sequence: firstSequence,
		jobs: map[jobs.JobID]*wholeJob{}, index: map[jobs.Digest]stored.Key{}, common: newScopeIDs(),
	}
}

// with calls use under the lock if the set has a job, and reports whether it has.
func (s *jobSet) with(id jobs.JobID, use func(*wholeJob)) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	job := s.jobs[id]
	if job != nil {
		use(job)
	}
	return job != nil
}

// summary returns a job's summary, or nil.
func (s *jobSet) summary(id jobs.JobID) (found *summary) {
	s.with(id, func(j *wholeJob) { found = j.summary })
	return found
}

func (s *jobSet) locate(id jobs.Digest) (_ archive.Place, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k, ok := s.index[id]
	if !ok {
		return archive.Place{}, false
	}
	return archive.Place{Key: k, Submitter: s.jobs[k.Job()].Manifest.Submitter}, true
}

func (s *jobSet) has(id jobs.Digest) bool {
	_, ok := s.locate(id)
	return ok
}

// listLocked adds a record to the index and to its scope, and gives it the next sequence.
func (s *jobSet) listLocked(k stored.Key, scope *scopeIDs) listedRecord {
	s.sequence++
	s.index[k.ID()] = k
	scope.add(k.ID(), s.sequence)
	return listedRecord{k.ID(), s.sequence}
}

func (s *jobSet) unlistLocked(id jobs.Digest, scope *scopeIDs) {
	delete(s.index, id)
	scope.remove(id)
}

func (s *jobSet) positionLocked(job Job) int {
	i, _ := slices.BinarySearchFunc(s.byAge, job, (*wholeJob).CompareAge)
	return i
}

// createLocked adds a job that has only its manifest.
func (s *jobSet) createLocked(id jobs.JobID, m *manifest.Manifest) *wholeJob {
	job := &wholeJob{
		summary: &summary{Job: Job{ID: id, Manifest: m}, records: []listedRecord{s.listLocked(stored.ManifestKey(id), s.common)}},
		set:     s, shards: map[uint32]*shardReports{}, fetched: map[jobs.Digest]bool{}, quotas: quotas{},
	}
	s.jobs[id], s.byAge = job, slices.Insert(s.byAge, s.positionLocked(job.Job), job)
	job.endIfRevoked()
	return job
}

// remove takes those of some jobs out of memory that the set has.
func (s *jobSet) remove(ids ...jobs.JobID) {
	for _, id := range ids {
		s.with(id, s.removeLocked)
	}
}

func (s *jobSet) removeLocked(job *wholeJob) {
	i := s.positionLocked(job.Job)
	s.byAge = slices.Delete(s.byAge, i, i+1)
	delete(s.jobs, job.ID)
	for _, r := range job.records {
		s.unlistLocked(r.id, s.common)
	}
	for _, shard := range job.shards {
		for id := range shard.ids {
			delete(s.index, id)
		}
	}
}

// apply brings written reports and statements into memory, if the set has their jobs. It returns the records that they have displaced
// from their quotas, which the caller must delete from the file.
func (s *jobSet) apply(written []accepted) (displaced []stored.Key, err error) {
	if len(written) == 0 {
		return nil, nil // The lock may be held for a long load.
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range written {
		if job := s.jobs[a.job]; job != nil {
			job.add(a)
		}
	}
	for _, a := range written {
		if job := s.jobs[a.job]; job != nil {
			keys, displaceErr := job.displace(a.account)
			displaced, err = append(displaced, keys...), cmp.Or(err, displaceErr)
		}
	}
	return displaced, err
}
