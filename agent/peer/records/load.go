package records

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// load reads chains, then the jobs that are not archived; what is in memory already stays as it is. Signatures were checked when the
// records came in. A record that no longer decodes ends the start with its key. It returns the records that are for
// learn. The caller holds the lock or is alone.
func (s *Store) load(now time.Time) (known []Record, err error) {
	return s.loadFrom(now, func(tx *bbolt.Tx, visit func(k, v []byte) error) error {
		if err := tx.Bucket(bucketChains).ForEach(s.loadChain); err != nil {
			return err
		}
		tallies := tx.Bucket(bucketTallies)
		return tx.Bucket(bucketRecords).ForEach(func(k, v []byte) error {
			if tally := tallies.Get(k[:min(len(k), len(jobs.JobID{}))]); tally != nil {
				return s.db.countMapped(tx, len(v)+len(tally))
			}
			return visit(k, v)
		})
	})
}

// loadFrom is load for the entries of bucketRecords that each visits.
func (s *Store) loadFrom(now time.Time, each func(tx *bbolt.Tx, visit func(k, v []byte) error) error) (known []Record, err error) {
	var stale []jobs.JobID
	var reports []storedReport
	err = s.db.View(func(tx *bbolt.Tx) error {
		return each(tx, func(k, v []byte) error {
			if err := s.db.countMapped(tx, len(v)); err != nil {
				return err
			}
			a, err := s.loadOne(k, v)
			if err != nil && isLater(k) { // nobody has looked yet whether it is a record of its type at all
				s.log.Info("a record that was kept before its type was known makes no sense", "key", fmt.Sprintf("%x", k), "err", err)
				return nil
			}
			if err != nil {
				return jobs.Errorf(jobs.Corrupt, "read record %x: %w", k, err)
			}
			if _, unread := a.payload.(later); isLater(k) && !unread {
				known = append(known, a.Record)
				return nil
			}
			if r, ok := a.payload.(*record.Report); ok && s.jobs[a.job] != nil {
				reports = append(reports, storedReport{a.key, firstBundle(r)})
				return nil
			}
			s.applyStored(a, now)
			if !s.known(a.job) && !slices.Contains(stale, a.job) {
				stale = append(stale, a.job)
			}
			return nil
		})
	})
	if err == nil {
		err = s.loadReports(reports, now)
	}
	if jobs.KindOf(err) == jobs.Corrupt {
		err = s.db.markDamaged(err)
	}
	if err != nil {
		return nil, err
	}
	err = s.forget(stale...)
	var displaced []key
	for a := range s.used { // where the process ended between keeping a record and erasing what gave way to it
		var e error
		displaced, e = s.displace(a, displaced)
		err = errors.Join(err, e)
	}
	return known, errors.Join(err, s.erase(displaced))
}

// storedReport is a report of a live job that is not in memory yet.
type storedReport struct {
	key         key
	firstBundle uint64
}

func firstBundle(r *record.Report) uint64 {
	if len(r.Bundles) == 0 {
		return 0
	}
	return r.Bundles[0].Bundle
}

// loadReports applies reports in the order of their units, so that bundles are finished, and can be unloaded, one after another.
// No transaction may be open, because a ledger may read earlier reports again.
func (s *Store) loadReports(reports []storedReport, now time.Time) error {
	slices.SortFunc(reports, func(a, b storedReport) int {
		return cmp.Or(bytes.Compare(a.key[:32], b.key[:32]), cmp.Compare(a.firstBundle, b.firstBundle))
	})
	for _, r := range reports {
		var a accepted
		err := s.db.View(func(tx *bbolt.Tx) (err error) {
			value := tx.Bucket(bucketRecords).Get(r.key[:])
			if a, err = s.loadOne(r.key[:], value); err != nil {
				return err
			}
			return s.db.countMapped(tx, len(value))
		})
		if jobs.KindOf(err) == jobs.NotFound { // It was displaced while Sweep was loading.
			continue
		} else if err != nil {
			return err
		}
		s.applyStored(a, now)
	}
	return nil
}

// learn takes in what was kept when its type was not known, and is now. Nobody has looked yet whether its author may
// say that; what was good is kept a second time, by its kind. It tells nobody of a change.
func (s *Store) learn(known []Record) error {
	var add []accepted
	for _, r := range known {
		if s.Has(r.Envelope.ID()) {
			continue
		}
		a, err := s.verify(Offer{Record: r}, s.o.Wall())
		if err == nil {
			err = s.reserve(a)
		}
		if err != nil {
			s.log.Info("a record that was kept before its type was known does not count", "id", r.Envelope.ID(), "err", err)
			continue
		}
		add = append(add, a)
	}
	if len(add) == 0 {
		return nil
	}
	if err := s.write(add); err != nil {
		return fmt.Errorf("write records: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range add {
		s.applyWritten(a)
	}
	return nil
}

func (s *Store) loadChain(k, v []byte) error {
	var chain gridv1.Chain
	err := proto.Unmarshal(v, &chain)
	var a author
	if err == nil {
		a, err = s.verifyChain(chain.GetCertificates())
	}
	if err != nil {
		return jobs.Errorf(jobs.Corrupt, "read the certificate chain of %x: %w", k, err)
	}
	s.authors[a.ID] = a
	return nil
}

// applyStored brings a record from the disk into memory, unless its job is past its time. Records come in the
// order of their keys, so that one whose manifest was not there before it is left over from a job that was
// deleted.
func (s *Store) applyStored(a accepted, now time.Time) {
	m, ok := a.payload.(*manifest.Manifest)
	job := s.jobs[a.job]
	switch {
	case ok && job == nil && pastTime(m, now):
		s.end(a.job, m, now)
		return
	case !ok && job == nil:
		return
	case a.key[32] == byte(kindCancel) && isLate(s.revoked, a.Envelope.Signatures[0].Signer(), job.Manifest):
		return
	case !ok:
		a.charge(job.Manifest)
		s.count(a)
	}
	s.apply(a)
}

func (s *Store) loadOne(k, v []byte) (accepted, error) {
	r, err := decodeStored(v)
	if err != nil {
		return accepted{}, err
	}
	a, err := decodePayload(r)
	if err != nil {
		return accepted{}, err
	}
	if _, unread := a.payload.(later); unread && len(k) == len(a.key) {
		copy(a.key[32:37], k[32:37]) // where a later version put it, which knew its type
	}
	if own := string(a.key[:]) == string(k) || isLater(k) && sameBut(a.key, k); !own {
		return accepted{}, jobs.Errorf(jobs.Corrupt, "it is stored under the wrong key")
	}
	if report, ok := a.payload.(*record.Report); ok {
		a.owner = s.authors[report.Author].Owner
	}
	return a, nil
}

// isLater reports whether a record's type was not known when it was stored under that key.
func isLater(k []byte) bool { return len(k) == len(key{}) && k[32] == byte(kindLater) }

// sameBut reports whether a stored key is one's own but for the kind and shard.
func sameBut(own key, k []byte) bool {
	return len(k) == len(own) && string(own[:32]) == string(k[:32]) && string(own[37:]) == string(k[37:])
}
