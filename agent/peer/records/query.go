package records

import (
	"cmp"

	"idlegrid/agent/peer/records/internal/archive"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// Query has the lookups that cover both the jobs in memory and the archive. A missing job or record gives the zero value without an
// error. Every error is an ErrRead, and leaves the answer unknown. A lookup of an unarchived job never fails.
type Query struct{ s *Store }

// Query returns the store's lookups.
func (s *Store) Query() Query { return Query{s} }

// inMemory calls use if a job is unarchived or cached, and reports whether it has done so.
func (q Query) inMemory(id jobs.JobID, use func(*wholeJob)) bool {
	return q.s.unarchived.with(id, use) || q.s.loaded.withCached(id, use)
}

// summary returns a live job, or nil.
func (q Query) summary(id jobs.JobID) (job *summary, _ error) {
	if q.inMemory(id, func(whole *wholeJob) { job = whole.summary }) {
		return job, nil
	}
	list, err := q.withArchived(nil, archive.Submitters{}, []jobs.JobID{id})
	if len(list) == 0 {
		return nil, err
	}
	return list[0], nil
}

// unexpiredSummary returns a job that has not expired, or an error.
func (q Query) unexpiredSummary(id jobs.JobID) (*summary, error) {
	job, err := q.summary(id)
	if job == nil || expired(job.Manifest, q.s.o.Wall()) {
		return nil, cmp.Or(err, errNoJob(id))
	}
	return job, nil
}

// Keeps reports whether the records of a job are here, whether it is live or past its time.
func (q Query) Keeps(job jobs.JobID) (bool, error) {
	if live, expired := q.s.unarchived.state(job); live || expired {
		return true, nil
	}
	return q.s.archive.Contains(job)
}

// IsEmpty reports whether no job is known here: none has arrived yet, or the records were lost.
func (q Query) IsEmpty() (bool, error) {
	if live, expired := q.s.unarchived.count(); live+expired > 0 {
		return false, nil
	}
	return q.s.archive.IsEmpty()
}

// Over says how a live job has ended before its time.
func (q Query) Over(id jobs.JobID) (cancelled, sealed bool, err error) {
	job, err := q.summary(id)
	if job == nil {
		return false, false, err
	}
	return job.cancelled, job.sealed, nil
}

// Fetched reports whether the submitter of a live job has stated that it has a pack.
func (q Query) Fetched(id jobs.JobID, pack jobs.Digest) (fetched bool, err error) {
	if q.inMemory(id, func(job *wholeJob) { fetched = job.fetched[pack] }) {
		return fetched, nil
	}
	return q.s.archive.Fetched(id, pack)
}

// StatementIDs returns the IDs of a live job's records other than its manifest, reports and tally.
func (q Query) StatementIDs(id jobs.JobID) (ids []jobs.Digest, err error) {
	job, err := q.summary(id)
	if job == nil {
		return nil, err
	}
	for _, r := range job.records[1:] {
		ids = append(ids, r.id)
	}
	return ids, nil
}

// Tally returns the tally of an archived job, or nil. It has an entry for each of the job's shards.
func (q Query) Tally(job jobs.JobID) (*gridv1.Tally, error) {
	if q.s.unarchived.summary(job) != nil {
		return nil, nil
	}
	return q.s.archive.Tally(job)
}

// ShardTally returns a shard's part of its job's tally, or nil.
func (q Query) ShardTally(shard jobs.ShardID) (*gridv1.ShardTally, error) {
	tally, err := q.Tally(shard.Job)
	return archive.ShardOf(tally, shard.Shard), err
}

// Has reports whether a record of a live job is stored. It finds the reports of an archived job only while that is loaded.
func (q Query) Has(id jobs.Digest) (bool, error) {
	_, found, err := q.findKey(id)
	return found, err
}

func (q Query) findKey(id jobs.Digest) (_ stored.Key, found bool, err error) {
	switch places, err := q.locate([]jobs.Digest{id}); {
	case err != nil:
		return stored.Key{}, false, err
	case len(places) > 0:
		return places[0].Key, true, nil
	}
	place, found := q.s.loaded.locate(id)
	return place.Key, found, nil
}

// keyOf is findKey with an error for a missing record.
func (q Query) keyOf(id jobs.Digest) (stored.Key, error) {
	k, found, err := q.findKey(id)
	if !found {
		return k, cmp.Or(err, errNoRecord(id))
	}
	return k, nil
}

func errNoRecord(id jobs.Digest) error {
	return jobs.Errorf(jobs.NotFound, "no record %s is kept here", id)
}

// hasKey is Has for a record whose job is known. It also finds the reports of archived jobs.
func (q Query) hasKey(k stored.Key) (has bool, err error) {
	if q.inMemory(k.Job(), func(job *wholeJob) { _, has = job.set.index[k.ID()] }) {
		return has, nil
	}
	return q.s.archive.Has(k)
}

// locate returns the places of those of some records that are stored, except the reports of archived jobs.
func (q Query) locate(ids []jobs.Digest) (places []archive.Place, err error) {
	var others []jobs.Digest
	for _, id := range ids {
		if place, ok := q.s.unarchived.locate(id); ok {
			places = append(places, place)
		} else {
			others = append(others, id)
		}
	}
	archived, err := q.s.archive.Locate(others)
	if err != nil {
		return nil, err
	}
	return append(places, archived...), nil
}
