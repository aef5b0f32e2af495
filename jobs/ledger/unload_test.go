package ledger_test

import (
	"slices"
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
		l := ledger.NewWithPages(terms, rapid.Uint64Range(1, 4).Draw(t, "bundles per page"))
		for _, s := range all {
			if s.report != nil {
				reports[reportID(s.report)] = s.report
			}
			if err := s.tell(l); err != nil {
				t.Fatal(err)
			}
			drawUnload(t, l, reports)
		}
		equal(t, "unloaded", l, told(t, terms, all))
	})
}

func drawUnload(t *rapid.T, l *ledger.Ledger, reports map[jobs.Digest]*record.Report) {
	read := func(id jobs.Digest) *record.Report { return reports[id] }
	switch rapid.SampledFrom([]string{"nothing", "finished", "all"}).Draw(t, "unload") {
	case "finished":
		l.UnloadFinished(read)
	case "all":
		if l.Unload(read); l.Loaded() != 0 {
			t.Fatalf("%d entries are still loaded", l.Loaded())
		}
	}
}

func TestUnloadedLedgerContinuesWithoutForgottenOrUnreadableReports(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		terms, all := drawTerms(t), drawSaid(t)
		reports := map[jobs.Digest]*record.Report{}
		l := ledger.NewWithPages(terms, rapid.Uint64Range(1, 4).Draw(t, "bundles per page"))
		for i := range all {
			if all[i].report != nil {
				reports[reportID(all[i].report)] = all[i].report
			}
			if err := all[i].tell(l); err != nil {
				t.Fatal(err)
			}
		}
		for _, s := range all {
			if s.report == nil || reports[reportID(s.report)] == nil || !rapid.Bool().Draw(t, "remove") {
				continue
			}
			drawUnload(t, l, reports)
			id := reportID(s.report)
			if len(s.report.Bundles) == 0 || rapid.Bool().Draw(t, "forget") {
				l.Forget(id, s.report)
				delete(reports, id)
				continue
			}
			delete(reports, id)
			l.Unload(func(id jobs.Digest) *record.Report { return reports[id] })
			l.Unit(s.report.Bundles[0].Units[0].Unit, time.Time{})
		}
		stay := slices.DeleteFunc(all, func(s said) bool { return s.report != nil && reports[reportID(s.report)] == nil })
		equal(t, "without them", l, told(t, terms, stay))
	})
}

// TestPollingDoesNotLoad calls what idle agents and the coordinator call all the time.
func TestPollingDoesNotLoad(t *testing.T) {
	l := told(t, terms(0), []said{reported(reportOf("a", terms(0).First, 0, "x"))})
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
	unit := terms(0).First
	first, second := reportOf("a", unit, 0, "x"), reportOf("b", unit, 1, "y")
	l := told(t, terms(0), []said{reported(first)})
	l.SetUnavailable(map[jobs.Digest]bool{reportID(first): true})
	l.Unload(func(jobs.Digest) *record.Report { return first })
	wantStatus(t, l, unit, ledger.Open)
	if err := reported(second).tell(l); err != nil {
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
