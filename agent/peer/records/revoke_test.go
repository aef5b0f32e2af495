package records_test

import (
	"testing"
	"time"

	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

func (w *world) revoked(who ...*identity.Identity) identity.Revocations {
	w.t.Helper()
	var all []identity.Revocation
	for _, id := range who {
		all = append(all, identity.Revocation{Key: id.ID(), Since: time.Now()})
	}
	list, err := w.grid.Revoke(all)
	if err != nil {
		w.t.Fatal(err)
	}
	return list
}

// TestP2RevokedAgent: what a revoked agent reported counts for nobody, whether it came before the list, after it, or
// is read from disk; others' reports do.
func TestP2RevokedAgent(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		o := n.options()
		var told []records.Change
		o.OnChange = func(c records.Change) { told = append(told, c) }
		s, err := records.Open(o)
		if err != nil {
			t.Fatal(err)
		}
		j := n.job()
		by0 := j.offered(j.report())
		by0.Envelope.Countersign(n.agents[1].Key) // which makes it nobody else's
		by1 := j.offered(j.report(by(n.agents[1]), j.about(success(1), 0)))
		by1.Envelope.Countersign(n.agents[0].Key)
		n.add(s, j.offer, by0, by1)
		told = nil
		list := n.revoked(n.agents[0])
		s.Revoke(list)
		s.Revoke(list)
		if len(told) != 1 || told[0].Job != j.id || !told[0].Ended.IsZero() {
			t.Errorf("told of %+v", told)
		}
		n.add(s, j.offered(j.report(j.about(success(2), 0))))
		expect := func(s *records.Store) {
			t.Helper()
			for unit, want := range []ledger.Status{ledger.Open, ledger.Accepted, ledger.Open} {
				if got := j.units(s, 0)[unit].Status; got != want {
					t.Errorf("unit %d is %s, expected %s", unit, got, want)
				}
			}
		}
		expect(s)
		r := &readable{network: n, s: s, to: n.serve("10.0.0.9", n.agents[3], records.NewService(s)), j: j}
		for who, want := range map[*identity.Identity]int{n.agents[1]: 3, n.submitter: 1, n.operator: 1} {
			if got := r.pulled(who, j.reports(0)); got != want {
				t.Errorf("the role %s gets %d reports, expected %d", who.Caller().Role, got, want)
			}
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		o.Revoked = list
		expect(n.open(o))
	})
}

// TestP5RevokedEndsJobs: a job ends with its submitter's key, as by a cancel; all end on a machine that is revoked.
func TestP5RevokedEndsJobs(t *testing.T) {
	w := newWorld(t)
	for name, who := range map[string]*identity.Identity{"its submitter": w.submitter, "this machine": w.agents[3]} {
		s, j, later := w.store(), w.job(), w.job()
		w.add(s, j.offer, j.offered(j.report()))
		s.Revoke(w.revoked(w.rival))
		if err := s.Runnable(j.id); err != nil {
			t.Errorf("another is revoked: %v", err)
		}
		s.Revoke(w.revoked(w.rival, who))
		w.add(s, later.offer)
		for _, id := range []jobs.JobID{j.id, later.id} {
			if !isCancelled(s, id) || jobs.KindOf(s.Runnable(id)) != jobs.Expired || len(s.RunnableJobs()) != 0 {
				t.Errorf("%s is revoked: %v", name, s.Runnable(id))
			}
		}
		if u := j.units(s, 0)[5]; u.Status != ledger.Dead {
			t.Errorf("%s is revoked: a unit is %s", name, u.Status)
		}
	}
}

// TestP5RevokedOperator: of jobs that were submitted after it was revoked its cancels do not count.
func TestP5RevokedOperator(t *testing.T) {
	w := newWorld(t)
	s := w.store()
	before := w.job(func(m *manifest.Manifest) { m.Created = m.Created.Add(-time.Minute) })
	after := w.job(func(m *manifest.Manifest) { m.Created = m.Created.Add(time.Minute) })
	w.add(s, before.offer, after.offer)
	s.Revoke(w.revoked(w.operator))
	w.add(s, before.cancelByOperator())
	w.check(s, []records.Scope{{}}, []refusal{{"a cancel by a revoked operator", after.cancelByOperator(), "was revoked before", true}})
}

// TestP2CancelBeforeItsRevocation: whoever heard of such a cancel before it heard that its author was revoked agrees with
// the others in the end, after a restart, too.
func TestP2CancelBeforeItsRevocation(t *testing.T) {
	w := newWorld(t)
	o := w.options()
	s := w.open(o)
	before := w.job(func(m *manifest.Manifest) { m.Created = m.Created.Add(-time.Minute) })
	after := w.job(func(m *manifest.Manifest) { m.Created = m.Created.Add(time.Minute) })
	both := w.job(func(m *manifest.Manifest) { m.Created = m.Created.Add(2 * time.Minute) })
	w.add(s, before.offer, after.offer, both.offer, after.offered(after.report()))
	other := w.store()
	w.add(other, before.offer, after.offer, both.offer, before.cancelByOperator(), both.cancel())
	w.add(s, before.cancelByOperator(), after.cancelByOperator(), both.cancelByOperator())
	o.Revoked = w.revoked(w.operator)
	s.Revoke(o.Revoked)
	w.add(s, both.cancel()) // the same record, but for who signed it
	expect := func(s *records.Store) {
		t.Helper()
		for job, cancelled := range map[*theJob]bool{before: true, after: false, both: true} {
			if got := isCancelled(s, job.id); got != cancelled {
				t.Errorf("job %s is cancelled: %v", job.id.Short(), got)
			}
		}
		if u := after.units(s, 0)[0]; u.Status != ledger.Accepted {
			t.Errorf("a unit is %s", u.Status)
		}
		if testenv.Must(s.Query().Digest(records.Scope{})) != testenv.Must(other.Query().Digest(records.Scope{})) {
			t.Error("it has other records than who heard of the revocation first")
		}
	}
	expect(s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	expect(w.open(o))
}

// TestRevokedCheckpoint: no unit goes on from what a revoked agent made of it, nor from what others made of that.
func TestRevokedCheckpoint(t *testing.T) {
	w := newWorld(t)
	s, j := w.store(), w.job()
	w.add(s, j.offer)
	note := func(by, from *identity.Identity) *records.Note {
		t.Helper()
		c := &record.Checkpoint{Job: j.id, Sequence: 1, CPU: time.Hour, Runtime: "r", Parts: []jobs.Blob{{Digest: jobs.Digest{1}, Size: 3}}}
		c.Lineage = c.Lineage.After(from.ID(), time.Minute)
		n, err := records.NewNote(c, nil, by.Key, by.Chain)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	bad, good := w.agents[0], w.agents[1]
	notes := map[*records.Note]bool{note(good, good): true, note(bad, good): false, note(good, bad): false}
	for n := range notes {
		if err := s.VerifyNote(n, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	s.Revoke(w.revoked(bad))
	for n, counts := range notes {
		if err := s.VerifyNote(n, time.Now()); (err == nil) != counts {
			t.Errorf("by %s from %s: %v", n.Author.Short(), n.Lineage[0].From.Short(), err)
		}
	}
}

// TestP6RevokedHolder: copies on a machine that was revoked are none, though it was seen lately.
func TestP6RevokedHolder(t *testing.T) {
	w := newWorld(t)
	s, j := w.store(), w.job()
	w.add(s, j.offer)
	if err := s.See(time.Now()); err != nil {
		t.Fatal(err)
	}
	w.pool = w.pool[2:]
	s.Revoke(w.revoked(w.agents[1]))
	if s.SeenLately(w.agents[1].ID(), time.Now()) || !s.SeenLately(w.agents[0].ID(), time.Now()) {
		t.Error("copies count by who was seen, and not by who was revoked")
	}
	o := j.bare(j.report())
	o.Receipts = []record.Envelope{j.receipt(w.agents[1], j.report().Pack), j.receipt(w.agents[2], j.report().Pack)}
	if _, refused, err := s.Add(t.Context(), []records.WithChains{o}, false); err != nil || len(refused) != 1 || refused[0].Final {
		t.Errorf("with a receipt of its: %v, %v", refused, err)
	}
}
