package records

import (
	"context"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// Add verifies offers and keeps the good ones; it returns after they are on disk. Tallies come first, so that an archived job
// is never runnable. Manifests come next, so that the other records find their job. An error means that the disk failed or ctx
// has ended; the records in kept are stored all the same.
func (s *Store) Add(ctx context.Context, offers []Offer, fresh bool) (kept []jobs.Digest, refused []Refusal, err error) {
	var manifests, others, tallies []Offer
	for _, o := range offers {
		switch o.Envelope.Type {
		case record.TypeManifest:
			manifests = append(manifests, o)
		case TypeTally:
			tallies = append(tallies, o)
		default:
			others = append(others, o)
		}
	}
	if kept, refused, err = s.addTallies(ctx, tallies, offers); err != nil {
		return kept, refused, err
	}
	for _, part := range [][]Offer{manifests, others} {
		k, r, err := s.add(ctx, part, fresh)
		kept, refused = append(kept, k...), append(refused, r...)
		if err != nil {
			return kept, refused, err
		}
	}
	return kept, refused, nil
}

// add is Add for offers that do not need each other.
func (s *Store) add(ctx context.Context, offers []Offer, fresh bool) (kept []jobs.Digest, refused []Refusal, err error) {
	var add []accepted
	done := map[jobs.Digest]bool{}
	for _, o := range offers {
		id := o.Envelope.ID()
		if done[id] {
			continue
		}
		if s.Has(id) {
			done[id] = true
			kept = append(kept, id)
			if fresh {
				s.refresh(id)
			}
			continue
		}
		a, err := s.verify(o, s.o.Wall())
		if err == nil {
			err = s.reserve(a)
		}
		if err != nil {
			refused = append(refused, Refusal{ID: id, Reason: jobs.Outside(err), Final: final(err)})
			continue
		}
		done[id] = true
		a.fresh = fresh
		add = append(add, a)
	}
	if len(add) == 0 {
		return kept, refused, nil
	}
	if err := s.keep(ctx, add); err != nil {
		return kept, refused, err
	}
	for _, a := range add {
		if s.Has(a.id) || s.hasArchivedKey(a.key) {
			kept = append(kept, a.id)
		} else { // others of its author's displaced it at once, or its job ended
			refused = append(refused, Refusal{ID: a.id, Reason: jobs.Outside(tooMuch(a)), Final: true})
		}
	}
	return kept, refused, nil
}

func (a accepted) isStatement() bool {
	return a.Envelope.Type != record.TypeManifest && a.Envelope.Type != record.TypeReport
}

// change is what to tell of a record that was added.
func (a accepted) change() Change {
	c := Change{Job: a.job, Fresh: a.fresh}
	switch a.payload.(type) {
	case *record.Report:
		c.Scope = a.scope()
	case *record.Cancel, *record.Seal:
		c.Ended = a.id
	case *record.Control, *record.Stop:
		c.Control = a.id
	}
	return c
}

// refresh notes that a manifest which is here already is new to the grid: the coordinator pushes it twice,
// first so that its blobs are taken, then when they are all in place.
func (s *Store) refresh(id jobs.Digest) {
	s.mu.Lock()
	job := s.jobs[jobs.JobID(id)]
	if job != nil {
		job.Fresh = time.Now()
	}
	s.mu.Unlock()
	if job != nil {
		s.changed(Change{Fresh: true, Job: jobs.JobID(id)})
	}
}

func (s *Store) changed(c Change) {
	if s.o.OnChange != nil {
		s.o.OnChange(c)
	}
}

// apply brings a verified record, which is counted in its account, into memory. One that another caller has
// brought meanwhile changes nothing. The caller holds the lock or is alone.
func (s *Store) apply(a accepted) {
	if m, ok := a.payload.(*manifest.Manifest); ok {
		if s.jobs[a.job] == nil {
			s.addJob(a.job, m)
		}
		if a.fresh {
			s.jobs[a.job].Fresh = time.Now()
		}
	}
	job := s.jobs[a.job]
	if _, known := s.index[a.id]; known || job == nil { // without a job: it was swept while this was verified
		s.release(a)
		return
	}
	s.index[a.id] = a.key
	if r, ok := a.payload.(*record.Report); ok { // before its scope lists it, or it would be read again
		l := s.ledger(job, r.Shard)
		job.ledgers[r.Shard] = l
		s.addToLedger(l, a.id, r, a.owner)
	}
	if scope := a.scope(); scope.Reports || !job.archived {
		s.addToScope(scope, a.id)
	}
	if a.isStatement() {
		job.addStatement(a)
	}
}

func (s *Store) addToScope(scope Scope, id jobs.Digest) {
	stored := s.scopes[scope]
	if stored == nil {
		stored = &scopeIDs{ids: map[jobs.Digest]uint64{}}
		s.scopes[scope] = stored
	}
	s.cursor.sequence++
	stored.ids[id], stored.newest, stored.digest = s.cursor.sequence, s.cursor.sequence, nil
}

func (j *liveJob) addStatement(a accepted) {
	j.statements = append(j.statements, a.id)
	switch p := a.payload.(type) {
	case *record.Ruling, *record.Cancel, *record.Seal:
		j.addCommon(commonRecord{a.id, p})
	case *record.Control:
		j.addControl(p, a.Envelope.Signatures[0].Signer())
	case *record.Stop:
		j.addStop(p)
	case *record.Fetched:
		for _, pack := range p.Packs {
			j.fetched[pack] = true
		}
	}
}

func (j *liveJob) addCommon(c commonRecord) {
	j.common = append(j.common, c)
	for _, l := range j.ledgers {
		c.applyTo(l)
	}
	switch c.payload.(type) {
	case *record.Cancel, revoked:
		j.dead = true
	case *record.Seal:
		j.sealed = true
	}
	if j.over() && j.ended.IsZero() {
		j.ended = time.Now()
	}
}

func (c commonRecord) applyTo(l *ledger.Ledger) {
	switch p := c.payload.(type) {
	case *record.Ruling:
		l.AddRuling(c.id, p)
	case *record.Cancel, revoked:
		l.Cancel()
	case *record.Seal:
		l.Seal()
	}
}

// ledger returns the shard's ledger, and rebuilds it if Trim has dropped it. That of a shard without reports is made each time and
// not kept, so that asking for ledgers cannot make a peer hold them. The caller holds the lock or is alone.
func (s *Store) ledger(j *liveJob, shard uint32) *ledger.Ledger {
	if l := j.ledgers[shard]; l != nil {
		return l
	}
	l := ledger.New(ledger.TermsOf(j.ID, j.Manifest, shard))
	for _, c := range j.common {
		c.applyTo(l)
	}
	for id := range s.reportsOf(j, shard) {
		if r := s.reloadReport(id); r != nil {
			j.ledgers[shard] = l
			s.addToLedger(l, id, r, s.authors[r.Author].Owner)
		}
	}
	return l
}

// reportsOf returns the IDs of a shard's reports. The caller holds the lock or is alone.
func (s *Store) reportsOf(j *liveJob, shard uint32) map[jobs.Digest]uint64 {
	if scope := s.scopes[Scope{Shard: jobs.ShardID{Job: j.ID, Shard: shard}, Reports: true}]; scope != nil {
		return scope.ids
	}
	return nil
}

func (s *Store) addToLedger(l *ledger.Ledger, id jobs.Digest, r *record.Report, owner string) {
	if s.revoked.Voids(r.Author) {
		l.Revoke(r.Author)
	}
	s.useLedger(l, func(l *ledger.Ledger) {
		if _, err := l.AddReport(id, r, owner); err != nil {
			// unitsExist let through what the ledger does not take: a mistake of this program.
			s.log.Error("ledger refuses a verified report", "id", id, "err", err)
		}
	})
}

// Has reports whether a record of a live job is stored. It finds the reports of an archived job only while that is loaded.
func (s *Store) Has(id jobs.Digest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.findKey(id)
	return ok
}
