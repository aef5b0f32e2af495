package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"idlegrid/agent/peer/records/internal/dbfile"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// storedJob is a job as it was read from the file. Its signatures were checked when the records came in.
type storedJob struct {
	id         jobs.JobID
	manifest   *manifest.Manifest // nil if the records were written while their job was deleted
	isArchived bool
	statements []accepted
	reports    []storedReport
	unverified []WithChains // stored by a release that did not know their type
}

// storedReport describes a report without its content, because a job's reports may not fit into memory together.
type storedReport struct {
	key         stored.Key
	charge      charge
	firstBundle uint64
}

// decodeEntry decodes a stored record, and checks the rest of its key. It returns the key under which this release would store it,
// unless the type is unknown.
func decodeEntry(db *dbfile.DB, e stored.Entry) (accepted, error) {
	a, err := decodePayload(Record(e.Record), e.Key.ID())
	if err != nil {
		return accepted{}, stored.Undecodable(e.Key, err)
	}
	if a.key.Kind() == stored.KindLater {
		a.key = e.Key // A newer release may have stored it under a kind of its own.
	}
	if a.job != e.Key.Job() || a.key != e.Key && e.Key.Kind() != stored.KindLater {
		return accepted{}, db.MarkDamaged(fmt.Errorf("record %s is stored under the wrong key", a.id))
	}
	return a, nil
}

// readJobs reads all records of some jobs in one transaction.
func readJobs(db *dbfile.DB, ids ...jobs.JobID) ([]*storedJob, error) {
	return stored.View(db, func(tx *stored.Tx) (list []*storedJob, _ error) {
		for _, id := range ids {
			job := &storedJob{id: id, isArchived: tx.IsArchived(id)}
			if err := tx.Each(id[:], func(e stored.Entry) error { return job.addEntry(db, e) }); err != nil {
				return nil, err
			}
			list = append(list, job)
		}
		return list, nil
	})
}

func (j *storedJob) addEntry(db *dbfile.DB, e stored.Entry) error {
	switch a, err := decodeEntry(db, e); {
	case err == nil && a.key == e.Key:
		j.add(a)
	case e.Key.Kind() == stored.KindLater && !errors.Is(err, ErrDamaged):
		j.unverified = append(j.unverified, WithChains{Record: Record(e.Record)})
	default:
		return err
	}
	return nil
}

// add takes the records in the order of their keys, which begins with the manifest.
func (j *storedJob) add(a accepted) {
	if m, ok := a.payload.(*manifest.Manifest); ok {
		j.manifest = m
		return
	}
	if j.manifest == nil {
		return
	}
	a.chargeTo(j.manifest)
	if r, ok := a.payload.(*record.Report); ok {
		j.reports = append(j.reports, storedReport{a.key, a.charge, firstBundle(r)})
	} else {
		j.statements = append(j.statements, a)
	}
}

func firstBundle(r *record.Report) uint64 {
	if len(r.Bundles) == 0 {
		return 0
	}
	return r.Bundles[0].Bundle
}

// installLocked adds a stored job to the set, in place of an earlier copy. The job is whole even after an error, because a ledger is
// rebuilt when it is needed. The file can have records beyond a quota after a crash, or if the job left memory during a write.
func (s *jobSet) installLocked(from *storedJob) (displaced []stored.Key, err error) {
	if old := s.jobs[from.id]; old != nil {
		s.removeLocked(old)
	}
	job := s.createLocked(from.id, from.manifest)
	for _, a := range from.statements {
		if !a.isLateCancel(s.revoked, job.Manifest) {
			job.add(a)
		}
	}
	// In this order the bundles are finished, and can be unloaded, one after another.
	slices.SortFunc(from.reports, func(a, b storedReport) int { return cmp.Compare(a.firstBundle, b.firstBundle) })
	for _, r := range from.reports {
		job.quotas.add(r.key.ID(), r.charge)
		shard := job.listReport(r.key)
		shard.loadIntoLedger(r.key.ID())
		err = cmp.Or(err, shard.readErr)
	}
	for account := range job.quotas {
		keys, displaceErr := job.displace(account)
		displaced, err = append(displaced, keys...), cmp.Or(err, displaceErr)
	}
	return displaced, err
}

// repairs is the writing that remains after jobs were loaded.
type repairs struct {
	orphans    []jobs.JobID // have no manifest
	displaced  []stored.Key
	unverified []WithChains
}

// load reads jobs from the file, in place of their copies in memory. If they cannot be read, they stay as they were.
func (u *unarchivedJobs) load(ids []jobs.JobID, now time.Time) (pending repairs, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	list, err := readJobs(u.db, ids...)
	for _, job := range list {
		switch {
		case job.isArchived: // since the caller chose it
		case job.manifest == nil:
			pending.orphans = append(pending.orphans, job.id)
		case pastTime(job.manifest, now):
			u.expired[job.id] = job.manifest.Expires
		default:
			delete(u.expired, job.id)
			displaced, installErr := u.installLocked(job)
			pending.displaced, pending.unverified = append(pending.displaced, displaced...), append(pending.unverified, job.unverified...)
			err = cmp.Or(err, installErr)
		}
	}
	return pending, err
}

// load brings unarchived jobs from the file into memory, and repairs their records. OnChange is not called.
func (s *Store) load(ids []jobs.JobID, now time.Time) (err error) {
	for part := range slices.Chunk(ids, jobsPerTransaction) {
		pending, loadErr := s.unarchived.load(part, now)
		err = cmp.Or(err, loadErr, s.repair(pending)) // A full disk must not keep the other jobs out of memory.
	}
	return err
}

// repair verifies each record whose type has become known, and stores it a second time under its kind. It deletes the other leftovers.
func (s *Store) repair(pending repairs) error {
	add, _, refused, err := s.admit(pending.unverified)
	for _, r := range refused {
		s.log.Info("a record that was kept before its type was known does not count", "id", r.ID, "err", r.Reason)
	}
	return errors.Join(err, s.deleteJobs(pending.orphans), s.deleteRecords(pending.displaced), s.write(context.Background(), add))
}
