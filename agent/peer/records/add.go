package records

import (
	"context"
	"errors"
	"slices"

	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/record"
)

// Add verifies offers and keeps the good ones; it returns after they are on disk. Tallies come first, so that an archived job
// is never runnable. Manifests come next, so that the other records find their job. An error means that a read or write failed or
// that ctx has ended; the records in kept are stored all the same.
func (s *Store) Add(ctx context.Context, offers []WithChains, fresh bool) (kept []jobs.Digest, refused []Refusal, err error) {
	var manifests, others, tallies []WithChains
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
	for _, part := range [][]WithChains{manifests, others} {
		k, r, err := s.add(ctx, part, fresh)
		kept, refused = append(kept, k...), append(refused, r...)
		if err != nil {
			return kept, refused, err
		}
	}
	return kept, refused, nil
}

// add is Add for offers that do not need each other.
func (s *Store) add(ctx context.Context, offers []WithChains, fresh bool) (kept []jobs.Digest, refused []Refusal, err error) {
	add, kept, refused, readErr := s.admit(offers)
	for _, id := range kept {
		// The coordinator pushes a manifest twice: first so that its blobs are taken, and then when they are all in place.
		if job := jobs.JobID(id); fresh && s.unarchived.with(job, (*wholeJob).markFresh) {
			s.changed(Change{Fresh: true, Job: job})
		}
	}
	for i := range add {
		add[i].fresh = fresh
	}
	if err := s.write(ctx, add); err != nil {
		return kept, refused, errors.Join(readErr, err)
	}
	s.announce(add)
	for _, a := range add {
		switch isStored, err := s.Query().hasKey(a.key); {
		case err != nil:
			readErr = err
		case isStored:
			kept = append(kept, a.id)
		default: // Its author's other records displaced it at once, or its job has expired.
			refused = append(refused, refusal(a.id, tooMuch(a)))
		}
	}
	return kept, refused, readErr
}

// admit sorts offers into new, known and refused ones. An offer that meets a read error is none of these, so its sender offers it again.
// The caller must pass the new ones to write, even after an error, because they have reserved their quotas.
func (s *Store) admit(offers []WithChains) (add []accepted, known []jobs.Digest, refused []Refusal, readErr error) {
	done := map[jobs.Digest]bool{}
	for _, o := range offers {
		id := o.Envelope.ID()
		if done[id] {
			continue
		}
		switch a, err := s.admitOne(o, id); {
		case errors.Is(err, ErrRead):
			readErr = err
		case err != nil:
			refused = append(refused, refusal(id, err))
		case a == nil:
			done[id], known = true, append(known, id)
		default:
			done[id], add = true, append(add, *a)
		}
	}
	return add, known, refused, readErr
}

// admitOne returns nil without an error for a record that is stored already.
func (s *Store) admitOne(o WithChains, id jobs.Digest) (*accepted, error) {
	if s.unarchived.has(id) {
		return nil, nil
	}
	a, err := s.decodeOffer(o)
	if err != nil {
		return nil, err
	}
	if isStored, err := s.Query().hasKey(a.key); isStored || err != nil {
		return nil, err
	}
	if err := s.verify(&a, s.o.Wall()); err != nil {
		return nil, err
	}
	if s.Expired(a.job) { // The clock has gone back. The manifest alone would bring the job back without its end.
		if err := s.load([]jobs.JobID{a.job}, s.o.Wall()); err != nil {
			return nil, err
		}
	}
	return &a, s.reserve(&a)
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

// announce calls OnChange and OnStatement for records that were added.
func (s *Store) announce(added []accepted) {
	s.changed(lists.Map(added, accepted.change)...)
	if s.o.OnStatement != nil && slices.ContainsFunc(added, accepted.isStatement) {
		s.o.OnStatement()
	}
}

// changed calls OnChange once for each distinct change, in their order.
func (s *Store) changed(changes ...Change) {
	seen := map[Change]bool{}
	for _, c := range changes {
		if s.o.OnChange != nil && !seen[c] {
			seen[c] = true
			s.o.OnChange(c)
		}
	}
}
