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
	unverified []Offer // stored by a release that did not know their type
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

// readJob reads all records of a job. It changes nothing in the set.
func (s *jobSet) readJob(id jobs.JobID) (*storedJob, error) {
	job := &storedJob{id: id}
	return stored.View(s.db, func(tx *stored.Tx) (*storedJob, error) {
		job.isArchived = tx.IsArchived(id)
		return job, tx.Each(id[:], func(e stored.Entry) error {
			switch a, err := decodeEntry(s.db, e); {
			case err == nil && a.key == e.Key:
				job.add(a)
			case e.Key.Kind() == stored.KindLater && !errors.Is(err, ErrDamaged):
				job.unverified = append(job.unverified, Offer{Record: Record(e.Record)})
			default:
				return err
			}
			return nil
		})
	})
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
// rebuilt when it is needed. Records are displaced if a process ended between adding one and deleting those that it had displaced.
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
	unverified []Offer
}

// load reads jobs from the file, in place of their copies in memory. A job that cannot be read stays as it was.
func (u *unarchivedJobs) load(ids []jobs.JobID, now time.Time) (todo repairs, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, id := range ids {
		err = cmp.Or(err, u.loadLocked(id, now, &todo))
	}
	return todo, err
}

func (u *unarchivedJobs) loadLocked(id jobs.JobID, now time.Time, todo *repairs) error {
	switch job, err := u.readJob(id); {
	case err != nil:
		return err
	case job.isArchived: // since the caller chose it
	case job.manifest == nil:
		todo.orphans = append(todo.orphans, id)
	case pastTime(job.manifest, now):
		u.expireLocked(id, job.manifest, now)
	default:
		delete(u.expired, id)
		displaced, err := u.installLocked(job)
		todo.displaced, todo.unverified = append(todo.displaced, displaced...), append(todo.unverified, job.unverified...)
		return err
	}
	return nil
}

// load brings unarchived jobs from the file into memory, and repairs their records. A record whose type has become known is
// verified, and stored a second time under its kind. OnChange is not called.
func (s *Store) load(ids []jobs.JobID, now time.Time) error {
	todo, loadErr := s.unarchived.load(ids, now)
	add, _, refused, err := s.admit(todo.unverified)
	for _, r := range refused {
		s.log.Info("a record that was kept before its type was known does not count", "id", r.ID, "err", r.Reason)
	}
	return cmp.Or(loadErr, errors.Join(err, s.deleteJobs(todo.orphans), s.deleteRecords(todo.displaced), s.write(context.Background(), add)))
}
