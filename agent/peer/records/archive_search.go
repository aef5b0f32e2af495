package records

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math"
	"slices"
	"strings"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
)

// NewestJobs returns the live jobs that are not archived, and up to so many of the newest archived ones. The oldest comes first.
func (s *Store) NewestJobs(archived int) []Job {
	s.mu.Lock()
	defer s.mu.Unlock()
	var of submitters
	list := s.unarchivedOf(of)
	s.lookUp(func(a *archiveTx) {
		var ids []jobs.JobID
		for e := range a.newest(of, archived) {
			ids = append(ids, e.job)
		}
		list = a.withJobs(list, of, ids)
	})
	return s.unexpired(list)
}

// NewestArchived returns up to so many of each submitter's newest archived jobs that have not expired.
func (s *Store) NewestArchived(perSubmitter int) (ids []jobs.JobID) {
	now, counts := secondAtOrAfter(s.o.Wall()), map[jobs.KeyID]int{}
	s.lookUp(func(a *archiveTx) {
		for e := range a.newest(submitters{}, math.MaxInt) {
			if e.expires >= now && counts[e.submitter] < perSubmitter {
				counts[e.submitter]++
				ids = append(ids, e.job)
			}
		}
	})
	return ids
}

// WithIDPrefix returns the live jobs whose IDs begin with at least MinIDPrefix lower-case hexadecimal digits.
func (s *Store) WithIDPrefix(prefix string) []Job {
	list := s.search(&jobFilter{families: map[jobs.JobID]bool{}, prefixes: setOf(NameFilter(prefix).GetIdPrefixes())})
	return slices.DeleteFunc(list, func(job Job) bool { return !strings.HasPrefix(job.ID.String(), prefix) })
}

// FamilyOf returns the live jobs among an original, its retries and its verification jobs, oldest first. They may have any submitter.
func (s *Store) FamilyOf(original jobs.JobID) []Job {
	filter := &jobFilter{families: map[jobs.JobID]bool{}}
	filter.addFamily(original)
	return s.search(filter)
}

func (s *Store) search(filter *jobFilter) []Job {
	s.mu.Lock()
	defer s.mu.Unlock()
	var list []*liveJob
	s.logReadError(s.viewArchive(func(a *archiveTx) error {
		list = a.selectJobs(slices.Clone(s.byAge), submitters{}, filter)
		return nil
	}))
	return s.unexpired(list)
}

// ArchivedBetween returns the archived jobs that expire in a period, which includes its start but not its end. Both are rounded down
// to seconds.
func (s *Store) ArchivedBetween(start, end time.Time) (ids []jobs.JobID, err error) {
	err = s.viewArchive(func(a *archiveTx) error {
		for e := range a.expiringAfter(start.Unix(), jobs.JobID{}) {
			if e.expires >= end.Unix() {
				break
			}
			ids = append(ids, e.job)
		}
		return nil
	})
	return ids, err
}

// ArchivedIDs returns the archived jobs that are not past their time.
func (s *Store) ArchivedIDs() ([]jobs.JobID, error) {
	return s.ArchivedBetween(s.earliestLiveExpiry(), time.Unix(math.MaxInt64/2, 0))
}

// Original returns the live job that a retry or a verification job runs again.
func (s *Store) Original(m *manifest.Manifest) (Job, bool) {
	if m.Rerun == nil {
		return Job{}, false
	}
	if job, err := s.Job(m.Rerun.Of); err == nil {
		return job, true
	}
	for _, job := range s.UnarchivedJobs() { // A verification job has only a hash of the ID.
		if m.IsCheckOf(job.ID) {
			return job, true
		}
	}
	var id jobs.JobID
	s.lookUp(func(a *archiveTx) {
		for e := range a.newest(submitters(m.Submitter), math.MaxInt) {
			if m.IsCheckOf(e.job) {
				id = e.job
				break
			}
		}
	})
	job, err := s.Job(id)
	return job, err == nil
}

// unarchivedOf returns a new list, with the oldest job first. The caller holds the lock.
func (s *Store) unarchivedOf(of submitters) []*liveJob {
	return slices.DeleteFunc(slices.Clone(s.byAge), func(job *liveJob) bool { return !of.includes(job.Manifest.Submitter) })
}

// newest iterates over up to limit live jobs, the newest first.
func (a *archiveTx) newest(of submitters, limit int) iter.Seq[indexEntry] {
	return func(yield func(indexEntry) bool) {
		left, earliest := limit, secondAtOrAfter(a.store.earliestLiveExpiry())
		for e := range a.entries(descend(a.index, []byte{byAge})) {
			if left <= 0 {
				return
			}
			if e.expires < earliest || !of.includes(e.submitter) {
				continue
			}
			if left--; !yield(e) {
				return
			}
		}
	}
}

func secondAtOrAfter(t time.Time) int64 { return t.Add(time.Second - 1).Unix() }

// withJobs adds archived jobs to a list, and keeps it sorted by age. The caller holds the store's lock.
func (a *archiveTx) withJobs(list []*liveJob, of submitters, ids []jobs.JobID) []*liveJob {
	before := len(list)
	for id := range setOf(ids) {
		if job := a.job(id); job != nil && of.includes(job.Manifest.Submitter) {
			list = append(list, job)
		}
	}
	if len(list) == before {
		return list
	}
	slices.SortFunc(list, compareAge)
	return slices.CompactFunc(list, func(x, y *liveJob) bool { return x.ID == y.ID })
}

// selectJobs applies a filter to a list of jobs and to the archive. The caller holds the store's lock.
func (a *archiveTx) selectJobs(list []*liveJob, of submitters, f *jobFilter) []*liveJob {
	candidates := a.recent(of, f.recent)
	for checksum := range f.names {
		candidates = append(candidates, a.named(of, checksum)...)
	}
	for prefix := range f.prefixes {
		for k := range withPrefix(a.tallies, binary.BigEndian.AppendUint32(nil, prefix)[4-MinIDPrefix/2:]) {
			candidates = append(candidates, jobs.JobID(k))
		}
	}
	list = a.withJobs(list, of, candidates)
	f.resolve(list, a.store.o.Wall())
	var relatives []jobs.JobID
	for family := range f.families {
		relatives = append(relatives, family)
		for k := range withPrefix(a.index, familyPrefix(family)) {
			relatives = append(relatives, jobAtEnd(k))
		}
	}
	return a.withJobs(slices.DeleteFunc(list, f.excludes), of, relatives)
}

// recent returns the n newest jobs, and the newest job of each of the last n names.
func (a *archiveTx) recent(of submitters, n int) (ids []jobs.JobID) {
	if n == 0 {
		return nil
	}
	names := map[uint64]bool{}
	for e := range a.newest(of, MaxJobs) {
		if len(ids) < n || !names[e.nameHash] {
			ids = append(ids, e.job)
		}
		if names[e.nameHash] = true; len(names) == n {
			break
		}
	}
	return ids
}

// named returns the jobs that a name with this checksum may mean: for each name and submitter, the newest ones up to the first
// that is not about to expire.
func (a *archiveTx) named(of submitters, checksum uint32) (ids []jobs.JobID) {
	prefix, groups := namePrefix(checksum), a.index.Cursor()
	for k, _ := groups.Seek(prefix); bytes.HasPrefix(k, prefix); k, _ = groups.Seek(pastPrefix(k[:nameGroupLength])) {
		if !of.includes(jobs.KeyID(k[nameGroupLength-32 : nameGroupLength])) {
			continue
		}
		ids = append(ids, a.newestInGroup(k[:nameGroupLength])...)
	}
	return ids
}

func (a *archiveTx) newestInGroup(group []byte) (ids []jobs.JobID) {
	now := a.store.o.Wall()
	for k, v := range descend(a.index, group) {
		a.countMapped(len(v))
		left := time.Unix(int64(binary.BigEndian.Uint64(v)), 0).Sub(now)
		if left >= -ledger.Skew {
			ids = append(ids, jobAtEnd(k))
		}
		if left > ledger.Skew {
			break
		}
	}
	return ids
}
