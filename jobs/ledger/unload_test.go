package ledger_test

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

func TestUnloadingChangesNoAnswer(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		terms, all := drawTerms(t), drawSaid(t)
		reports := map[jobs.Digest]*record.Report{}
		l := ledger.New(terms)
		for _, s := range all {
			if s.report != nil {
				reports[reportID(s.report)] = s.report
			}
			if err := s.tell(l); err != nil {
				t.Fatal(err)
			}
			if rapid.Bool().Draw(t, "unload") {
				l.Unload(func(id jobs.Digest) *record.Report { return reports[id] })
			}
		}
		equal(t, "unloaded", l, told(t, terms, all))
	})
}

// TestPollingDoesNotLoad calls what idle agents and the coordinator call all the time.
func TestPollingDoesNotLoad(t *testing.T) {
	l := told(t, terms(1, 0), []said{by("", reportOf("a", terms(1, 0).First, 0, "x"))})
	l.Unload(func(jobs.Digest) *record.Report {
		t.Error("the ledger was loaded")
		return nil
	})
	l.Counts(time.Time{})
	l.NextOpen(0, time.Time{})
	l.Account()
	l.Said(agent("a"))
	l.SetUnavailable(map[jobs.Digest]bool{})
}

func TestUnavailableResults(t *testing.T) {
	unit := terms(1, 0).First
	first, second := reportOf("a", unit, 0, "x"), reportOf("b", unit, 1, "y")
	l := told(t, terms(1, 0), []said{by("", first)})
	l.SetUnavailable(map[jobs.Digest]bool{reportID(first): true})
	l.Unload(func(jobs.Digest) *record.Report { return first })
	wantStatus(t, l, unit, ledger.Open)
	if err := by("", second).tell(l); err != nil {
		t.Fatal(err)
	}
	if u := wantStatus(t, l, unit, ledger.Accepted); u.Outcome != outcome("y") {
		t.Errorf("the lost outcome is accepted: %+v", u)
	}
	l.SetUnavailable(nil)
	if u := wantStatus(t, l, unit, ledger.Accepted); u.Outcome != outcome("x") {
		t.Errorf("the outcome that was found again is not accepted: %+v", u)
	}
}
