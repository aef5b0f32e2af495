package records_test

import (
	"fmt"
	"reflect"
	"testing"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

// TestP4FloodsAreForgottenAlike: authors who told two peers different things, up to their bounds, keep them from agreeing
// for one comparison each way. What others said stays, and so after a restart.
func TestP4FloodsAreForgottenAlike(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		p := n.pair()
		o := p.options()
		p.b = p.open(o)
		p.conn = n.dial(n.agents[2], n.serve("10.0.0.2", n.agents[3], &counting{Service: records.NewService(p.b), n: n}))
		j := p.job(func(m *manifest.Manifest) { m.Units, m.Bundle, m.Retries = 20, 1, 0 })
		honest := j.offered(j.report(j.about(success(7), 0), by(p.agents[1])))
		outcomes := []jobs.Digest{jobs.DigestOf([]byte("outcome")), jobs.DigestOf([]byte("another"))}
		for i, s := range []*records.Store{p.a, p.b} {
			flood := []records.WithChains{j.offer, honest}
			for k := range records.Spare + 2*20 {
				unit := uint64(k % 20)
				told := j.bare(j.report(j.about(failure(unit/uint64(i+1)), uint32(k/20)), func(r *record.Report) { r.Pack = jobs.Blob{} }))
				flood = append(flood, told, j.later(fmt.Sprint(i, k), p.agents[0]))
				if k%2 == 0 {
					flood = append(flood, j.ruling(uint64(2*k+i), record.RuledUnit{Unit: 7, Outcome: outcomes[i]}))
				}
			}
			if _, _, err := s.Add(t.Context(), flood, false); err != nil {
				t.Fatal(err)
			}
		}
		scopes := []records.Scope{{}, j.reports(0)}
		for _, scope := range scopes {
			for range 2 {
				if _, err := p.a.Sync(t.Context(), p.conn, scope, records.Both); err != nil {
					t.Fatal(err)
				}
			}
		}
		pushes := p.calls.Load()
		for _, scope := range scopes {
			p.sync(scope, records.Both)
			if testenv.Must(p.a.Query().Digest(scope)) != testenv.Must(p.b.Query().Digest(scope)) {
				t.Errorf("they have different records still: %d and %d", len(testenv.Must(p.a.Query().IDs(scope))), len(testenv.Must(p.b.Query().IDs(scope))))
			}
		}
		if p.calls.Load() != pushes {
			t.Error("they go on telling each other")
		}
		shown := j.units(p.a, 0)
		if !reflect.DeepEqual(shown, j.units(p.b, 0)) || shown[7].Status != ledger.Accepted {
			t.Errorf("one shows\n%+v, the other\n%+v", shown, j.units(p.b, 0))
		}
		if err := p.b.Close(); err != nil {
			t.Fatal(err)
		}
		again := p.open(o)
		for _, scope := range scopes {
			if testenv.Must(again.Query().Digest(scope)) != testenv.Must(p.a.Query().Digest(scope)) {
				t.Errorf("after a restart there are %d records, before %d", len(testenv.Must(again.Query().IDs(scope))), len(testenv.Must(p.a.Query().IDs(scope))))
			}
		}
		if got := j.units(again, 0); !reflect.DeepEqual(shown, got) {
			t.Errorf("after a restart it shows\n%+v, before\n%+v", got, shown)
		}
	})
}

// TestJournalIsNotDisplaced: what a peer says itself stays where it is, and what is too much is refused to its face.
func TestJournalIsNotDisplaced(t *testing.T) {
	w := newWorld(t)
	s := w.store()
	j := w.job(func(m *manifest.Manifest) { m.Units, m.Bundle, m.Retries = 1, 1, 0 })
	w.add(s, j.offer)
	var said []records.WithChains
	for range records.Spare + 2 {
		said = append(said, j.bare(j.report(by(w.agents[3]))))
	}
	w.add(s, said...)
	before := testenv.Must(s.Query().Digest(j.reports(0)))
	for range 20 {
		_, refused, err := s.Add(t.Context(), []records.WithChains{j.bare(j.report(by(w.agents[3])))}, false)
		if err != nil || len(refused) != 1 {
			t.Fatalf("refused %v, %v", refused, err)
		}
	}
	if testenv.Must(s.Query().Digest(j.reports(0))) != before {
		t.Error("its journal has changed")
	}
}

// TestBoundHoldsAfterACrash: where the process ended before what gave way was off the disk, it goes with the next start.
func TestBoundHoldsAfterACrash(t *testing.T) {
	w := newWorld(t)
	o := w.options()
	s := w.open(o)
	j := w.job()
	flood := []records.WithChains{j.offer}
	for i := range records.SpareLater {
		flood = append(flood, j.later(fmt.Sprint(i), w.agents[0]))
	}
	w.add(s, flood...)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	records.KeepAsLater(t, o.Path, j.id, j.later("one more", w.agents[0]))
	for range 2 {
		s = w.open(o)
		if n := len(testenv.Must(s.Query().IDs(records.Scope{}))); n != 1+records.SpareLater {
			t.Errorf("%d records are kept, expected the manifest and %d", n, records.SpareLater)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
