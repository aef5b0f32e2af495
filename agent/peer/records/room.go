package records

import (
	"slices"

	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// room is what an account has of its limit. Of an author who says more than that, the records with the lowest IDs stay.
// So peers that were told different things by one who floods agree once they have compared, and then have nothing more
// to tell each other. Nobody who is honest comes near the limit.
type room struct {
	used    uint64
	limit   uint64
	records []charged // sorted by ID
}

// charged is a record in an account.
type charged struct {
	id   jobs.Digest
	cost uint64
}

func (r *room) find(id jobs.Digest) (int, bool) {
	return slices.BinarySearchFunc(r.records, id, func(c charged, id jobs.Digest) int { return c.id.Compare(id) })
}

func (r *room) add(c charged) {
	i, _ := r.find(c.id)
	r.records = slices.Insert(r.records, i, c)
	r.used += c.cost
}

func (r *room) remove(id jobs.Digest) {
	if i, ok := r.find(id); ok {
		r.used -= r.records[i].cost
		r.records = slices.Delete(r.records, i, i+1)
	}
}

// taken returns how much of the limit a new record cannot have: what goes before it, or all that is used where nothing
// gives way, since it is the peer's own.
func (r *room) taken(a accepted, self jobs.AgentID) (sum uint64) {
	switch {
	case r == nil:
		return 0
	case r.used+a.cost <= a.limit, a.account.author == self:
		return r.used
	}
	i, _ := r.find(a.id)
	for _, c := range r.records[:i] {
		sum += c.cost
	}
	return sum
}

// displace takes out of memory what an account has beyond its limit, and adds to gone where that lies on disk, for erase.
// The caller holds the lock or is alone.
func (s *Store) displace(from account, gone []key) ([]key, error) {
	before := len(gone)
	for r := s.used[from]; r != nil && r.used > r.limit && from.author != s.o.Self; {
		n := len(r.records) - 1
		last := r.records[n].id
		k, ok := s.index[last]
		if !ok || n > 0 && r.records[n-1].id == last { // another caller is about to bring it, and comes here after that
			break
		}
		if err := s.drop(last, k); err != nil {
			return gone, err
		}
		gone = append(gone, k)
	}
	if len(gone) > before && from.kind == kindRuling {
		s.jobs[from.shard.Job].applyCommon() // what they overruled
	}
	return gone, nil
}

// drop takes a record out of memory again; the caller holds the lock, and applies common records once more after a ruling.
func (s *Store) drop(id jobs.Digest, k key) error {
	r, err := s.read(k)
	if err != nil {
		return err
	}
	a, err := decodePayload(r)
	if err != nil {
		return err
	}
	job := s.jobs[a.job]
	a.charge(job.Manifest)
	s.release(a)
	defer delete(s.index, id) // an unloaded ledger reads the record once more
	scope := s.scopes[a.scope()]
	delete(scope.ids, id)
	scope.digest = nil
	job.statements = slices.DeleteFunc(job.statements, func(other jobs.Digest) bool { return other == id })
	job.common = slices.DeleteFunc(job.common, func(c commonRecord) bool { return c.id == id })
	switch p := a.payload.(type) {
	case *record.Report:
		s.ledger(job, p.Shard).Forget(id, p)
	case *record.Ruling:
		for _, l := range job.ledgers {
			l.ForgetRuling(id, p)
		}
	}
	return nil // a cancel or a seal gives way to another one only: what it ended stays so
}

func (j *liveJob) applyCommon() {
	for _, l := range j.ledgers {
		for _, c := range j.common {
			c.applyTo(l)
		}
	}
}
