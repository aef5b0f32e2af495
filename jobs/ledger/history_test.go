package ledger_test

import (
	"maps"
	"testing"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

func TestHistory(t *testing.T) {
	fail := func(by string, unit uint64, attempt uint32) *record.Report { return reportOf(by, u0+unit, attempt, "") }
	succeed := func(by string, unit uint64) *record.Report { return reportOf(by, u0+unit, 0, "x") }
	quiet := func(unit uint64) *record.Report {
		r := fail("a", unit, 0)
		r.Bundles[0].Units[0].Failure = jobs.Failure{Kind: jobs.FailureExit, Text: ledger.QuietExitText}
		return r
	}
	together := func(first *record.Report, more ...*record.Report) *record.Report {
		for _, r := range more {
			first.Bundles = append(first.Bundles, r.Bundles...)
		}
		return first
	}
	type reports = []*record.Report
	const none = -1
	for name, c := range map[string]struct {
		reports reports
		want    ledger.History // of agent a
		example int            // index into reports
	}{
		"another agent's results": {reports{fail("b", 0, 0)}, ledger.History{}, none},
		"open failures": {
			reports{fail("a", 0, 0), fail("a", 1, 0)}, ledger.History{RecentFailures: 2, RecentUnits: 2, RecentErrorUnits: 2}, 0,
		},
		"one is refuted": {
			reports{fail("a", 0, 0), fail("a", 1, 0), succeed("b", 1)},
			ledger.History{RecentFailures: 2, RecentUnits: 2, RecentErrorUnits: 2, Refuted: 1},
			1,
		},
		"a success clears earlier failures": {
			reports{fail("a", 0, 0), succeed("b", 0), succeed("a", 1), fail("a", 2, 0)},
			ledger.History{Successes: 1, EarlierFailures: 1, RecentFailures: 1, RecentUnits: 1, RecentErrorUnits: 1},
			3,
		},
		"within a report, units are in order": {
			reports{together(fail("a", 0, 0), succeed("a", 3), fail("a", 6, 0))},
			ledger.History{Successes: 1, EarlierFailures: 1, RecentFailures: 1, RecentUnits: 1, RecentErrorUnits: 1},
			0,
		},
		"failed permanently on two agents": {reports{fail("a", 0, 0), fail("b", 0, 1)}, ledger.History{}, none},
		"failed permanently on one agent": {
			reports{fail("a", 0, 0), fail("a", 0, 1)}, ledger.History{RecentFailures: 2, RecentUnits: 1, RecentErrorUnits: 1}, 0,
		},
		"quiet exits before and after a success": {
			reports{quiet(0), succeed("a", 1), quiet(2), fail("a", 3, 0)},
			ledger.History{Successes: 1, EarlierFailures: 1, RecentFailures: 2, RecentUnits: 2, QuietExits: 2, RecentErrorUnits: 1},
			2,
		},
		"a unit failed before and after a success": {
			reports{fail("a", 0, 1), succeed("a", 1), fail("a", 0, 0)},
			ledger.History{Successes: 1, EarlierFailures: 1, RecentFailures: 1, RecentUnits: 1, RecentErrorUnits: 1},
			2,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var all []said
			for i, r := range c.reports {
				r.Counter = uint64(i)
				all = append(all, reported(r))
			}
			if c.example != none {
				c.want.Example = reportID(c.reports[c.example])
			}
			l := told(t, terms(1), all)
			l.Seal()
			l.Unload(func(jobs.Digest) *record.Report {
				t.Error("the ledger was loaded")
				return nil
			})
			if got := l.History(agent("a")); got != c.want {
				t.Errorf("got %+v, expected %+v", got, c.want)
			}
		})
	}
}

func TestFailedRuns(t *testing.T) {
	again := reportOf("a", u0, 0, "")
	again.Counter++
	l := told(t, terms(1), []said{
		reported(reportOf("a", u0, 0, "")), reported(again), reported(reportOf("a", u0+1, 0, "")), reported(reportOf("b", u0+1, 0, "")),
		reported(reportOf("c", u0+2, 0, "")), reported(reportOf("b", u0+2, 0, "x")),
	})
	if got, want := l.FailedRuns(u0/bundleSize), map[jobs.AgentID]int{agent("a"): 2, agent("b"): 1}; !maps.Equal(got, want) {
		t.Errorf("got %v, expected %v", got, want)
	}
}

func TestLongestSuccess(t *testing.T) {
	reports := []*record.Report{reportOf("a", u0, 0, ""), reportOf("a", u0+1, 0, "x"), reportOf("a", u0+2, 0, "x"), reportOf("b", u0+3, 0, "x")}
	var all []said
	for i, r := range reports {
		r.Counter, r.Bundles[0].Units[0].Times.Wall = uint64(i), time.Duration(4-i)*time.Hour
		all = append(all, reported(r))
	}
	l := told(t, terms(1), all)
	expect := func(when string, want time.Duration) {
		t.Helper()
		if got := l.LongestSuccess(); got != want {
			t.Errorf("%s: got %s, expected %s", when, got, want)
		}
	}
	expect("beside a longer failure", 3*time.Hour)
	l.Forget(reportID(reports[1]), reports[1])
	expect("after Forget", 2*time.Hour)
	l.Revoke(agent("a"))
	expect("after Revoke", time.Hour)
}
