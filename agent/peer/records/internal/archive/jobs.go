package archive

import (
	"iter"
	"slices"
	"time"

	"idlegrid/agent/peer/records/internal/dbfile"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// Job is an archived job without its reports.
type Job struct {
	ID         jobs.JobID
	Manifest   *manifest.Manifest
	Keys       []stored.Key   // of the manifest and of all statements
	Statements []stored.Entry // only those of the requested kinds
}

// Jobs returns those of some jobs that are archived, with their statements of some kinds.
func (a *Archive) Jobs(ids []jobs.JobID, kinds ...stored.Kind) ([]Job, error) {
	return readEach(a, ids, func(t *tx, id jobs.JobID) []Job {
		m := t.liveManifest(id)
		if m == nil {
			return nil
		}
		job := Job{ID: id, Manifest: m, Keys: t.commonKeys(id)}
		for _, k := range job.Keys {
			if !slices.Contains(kinds, k.Kind()) {
				continue
			}
			if r := t.get(k); r != nil {
				job.Statements = append(job.Statements, stored.Entry{Key: k, Record: *r})
			}
		}
		return []Job{job}
	})
}

// Fetched reports whether the submitter of an archived job has stated that it has a pack.
func (a *Archive) Fetched(job jobs.JobID, pack jobs.Digest) (bool, error) {
	return read(a, func(t *tx) bool {
		for k := range t.keys(stored.WithPrefix(t.Records, append(job[:], byte(stored.KindFetched)))) {
			if fetched := decoded(t, k, record.DecodeFetched); fetched != nil && slices.Contains(fetched.Packs, pack) {
				return t.liveManifest(job) != nil
			}
		}
		return false
	})
}

// Contains reports whether a job is archived, even if it is no longer live.
func (a *Archive) Contains(job jobs.JobID) (bool, error) {
	return read(a, func(t *tx) bool { return t.IsArchived(job) })
}

// IsEmpty reports whether no job is archived, live or not.
func (a *Archive) IsEmpty() (bool, error) {
	has, err := read(a, func(t *tx) bool { return hasTallies(t.Tx) })
	return err == nil && !has, err
}

func hasTallies(file *stored.Tx) bool {
	first, _ := file.Tallies.Cursor().First()
	return first != nil
}

// Has reports whether a record of an archived job is stored.
func (a *Archive) Has(k stored.Key) (bool, error) {
	return read(a, func(t *tx) bool { return t.Records.Get(k[:]) != nil && t.liveManifest(k.Job()) != nil })
}

// Place says where a record is stored, and whose job it belongs to.
type Place struct {
	Key       stored.Key
	Submitter jobs.KeyID
}

// Locate returns the places of those records that are manifests or statements of archived jobs.
func (a *Archive) Locate(ids []jobs.Digest) ([]Place, error) {
	return readEach(a, ids, func(t *tx, id jobs.Digest) []Place {
		k := stored.ManifestKey(jobs.JobID(id))
		for _, place := range t.rows(stored.WithPrefix(t.index, statementKey(id))) {
			k = stored.KeyOf(jobs.JobID(place[:32]), stored.Kind(place[32]), 0, id)
		}
		if m := t.liveManifest(k.Job()); m != nil {
			return []Place{{k, m.Submitter}}
		}
		return nil
	})
}

// NewestPlaces returns the places of the manifests and statements of up to so many of the newest jobs.
func (a *Archive) NewestPlaces(of Submitters, limit int) ([]Place, error) {
	newest, err := read(a, func(t *tx) []indexEntry { return slices.Collect(t.newest(of, limit)) })
	if err != nil {
		return nil, err
	}
	return readEach(a, newest, func(t *tx, e indexEntry) (places []Place) {
		for _, k := range t.commonKeys(e.job) {
			places = append(places, Place{k, e.submitter})
		}
		return places
	})
}

// KeysToSend returns the keys of the manifests, statements and tallies of those jobs that are archived.
func (a *Archive) KeysToSend(ids []jobs.JobID) ([]stored.Key, error) {
	return readEach(a, ids, func(t *tx, job jobs.JobID) []stored.Key {
		if t.liveManifest(job) == nil {
			return nil
		}
		return append(t.commonKeys(job), stored.TallyKey(job))
	})
}

// ReportIDs returns the IDs of an archived shard's reports, sorted.
func (a *Archive) ReportIDs(shard jobs.ShardID) ([]jobs.Digest, error) {
	return read(a, func(t *tx) (ids []jobs.Digest) {
		if t.liveManifest(shard.Job) == nil {
			return nil
		}
		for k := range t.keys(stored.WithPrefix(t.Records, stored.ReportPrefix(shard))) {
			ids = append(ids, k.ID())
		}
		return ids
	})
}

// manifest returns the manifest of an archived job, or nil. After a downgrade, an older release may have deleted it.
func (t *tx) manifest(job jobs.JobID) *manifest.Manifest {
	if !t.IsArchived(job) {
		return nil
	}
	t.countMapped(dbfile.LookupBytes) // in the tallies
	t.countMapped(dbfile.LookupBytes)
	return decoded(t, stored.ManifestKey(job), manifest.Decode)
}

// EarliestLiveExpiry returns the earliest expiry of a job that is still live.
func EarliestLiveExpiry(now time.Time) time.Time { return now.Add(-ledger.Skew) }

func (t *tx) liveManifest(job jobs.JobID) *manifest.Manifest {
	if m := t.manifest(job); m != nil && !m.Expires.Before(EarliestLiveExpiry(t.now)) {
		return m
	}
	return nil
}

// commonKeys returns the keys of a job's manifest and statements.
func (t *tx) commonKeys(job jobs.JobID) (keys []stored.Key) {
	t.countMapped(dbfile.LookupBytes)
	for k := range t.keys(stored.WithPrefix(t.Records, job[:])) {
		if k.Kind() >= stored.KindReport {
			break
		}
		keys = append(keys, k)
	}
	return slices.AppendSeq(keys, t.keys(stored.Ascend(t.Records, job[:], append(job[:], byte(stored.KindReport+1)))))
}

// keys parses the keys in a range of records.
func (t *tx) keys(records iter.Seq2[[]byte, []byte]) iter.Seq[stored.Key] {
	return func(yield func(stored.Key) bool) {
		for raw := range records {
			if k, err := t.ParseKey(raw); !t.check(err) || !yield(k) {
				return
			}
		}
	}
}
