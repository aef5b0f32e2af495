package ledger_test

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

// equal fails unless two ledgers show the same.
func equal(t *rapid.T, what string, a, b *ledger.Ledger) {
	if x, y := viewOf(a), viewOf(b); !reflect.DeepEqual(x, y) {
		t.Fatalf("%s:\n%+v\n%+v", what, x, y)
	}
}

func TestP2AnyOrderTwiceOrOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		terms, all := drawTerms(t), drawSaid(t)
		want := told(t, terms, all)
		again := append(append([]said{}, all...), rapid.SliceOfN(rapid.SampledFrom(append(all, said{})), 0, 10).Draw(t, "again")...)
		equal(t, "in another order, some twice", want, told(t, terms, rapid.Permutation(again).Draw(t, "order")))
	})
}

func TestP2TheSameAgainChangesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		terms, all := drawTerms(t), drawSaid(t)
		l := told(t, terms, all)
		want := viewOf(l)
		for _, s := range all {
			if s.report != nil {
				if fresh, err := l.AddReport(reportID(s.report), s.report); fresh || err != nil {
					t.Fatalf("a known report is new: %v, %v", fresh, err)
				}
			}
			if s.ruling != nil && l.AddRuling(jobs.DigestOf(s.ruling.Encode()), s.ruling) {
				t.Fatal("a known ruling is new")
			}
		}
		if got := viewOf(l); !reflect.DeepEqual(got, want) {
			t.Fatalf("%+v\n%+v", got, want)
		}
	})
}

// rank orders statuses as honest agents may go through them.
var rank = map[ledger.Status]int{ledger.Open: 0, ledger.Failed: 1, ledger.Accepted: 2, ledger.Sealed: 3}

// drawHonest draws reports of honest agents about deterministic units: any of them may be run more than once,
// and fail for reasons of its own now and then, but a success always has the one outcome.
func drawHonest(t *rapid.T) []said {
	all := rapid.SliceOfN(rapid.Custom(drawReport), 0, 40).Draw(t, "reports")
	for i := range all {
		for _, b := range all[i].report.Bundles {
			for j := range b.Units {
				if !b.Units[j].Failure.Failed() {
					b.Units[j].Outcome = outcome(fmt.Sprint(b.Units[j].Unit))
				}
			}
		}
	}
	return all
}

func TestP3HonestUnitsOnlyGoForward(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		terms := drawTerms(t)
		l := ledger.New(terms)
		was := map[uint64]int{}
		for _, s := range append(drawHonest(t), said{seal: true}) {
			if err := s.tell(l); err != nil {
				t.Fatal(err)
			}
			for unit := uint64(firstUnit); unit < firstUnit+nUnits; unit++ {
				u := l.Unit(unit, before)
				is, ok := rank[u.Status]
				if !ok || is < was[unit] || u.Differs {
					t.Fatalf("unit %d: %v after rank %d, differs %v", unit, u.Status, was[unit], u.Differs)
				}
				if u.Status == ledger.Accepted && u.Outcome != outcome(fmt.Sprint(unit)) {
					t.Fatalf("unit %d has a wrong outcome", unit)
				}
				was[unit] = is
			}
		}
	})
}

// TestP3EveryUnitIsFinished plays the steward's part: it lends whatever is open, to agents that fail at random
// up to a bound, and must come to an end.
func TestP3EveryUnitIsFinished(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		terms := drawTerms(t)
		l := ledger.New(terms)
		limit := nUnits * int(1+terms.MostAttempts()) // one success, and the failures
		leases := 0
		for b, ok := l.NextOpen(0, before); ok; b, ok = l.NextOpen(0, before) {
			if leases++; leases > limit {
				t.Fatalf("still open after %d leases: %v", limit, l.OpenUnits(b, before))
			}
			if _, err := l.AddReport(lease(t, l, b, leases)); err != nil {
				t.Fatal(err)
			}
		}
		if c := l.Counts(before); c.Open != 0 || c.Accepted+c.Failed != nUnits {
			t.Fatalf("%+v", c)
		}
	})
}

// lease runs the open units of a bundle on a machine that had no lease before.
func lease(t *rapid.T, l *ledger.Ledger, bundle uint64, n int) (jobs.Digest, *record.Report) {
	r := reportOf(fmt.Sprint("lessee ", n), bundle*bundleSize, l.Attempt(bundle), "x")
	r.Bundles[0].Units = nil
	for _, unit := range l.OpenUnits(bundle, before) {
		u := record.UnitReport{Unit: unit, Outcome: outcome(fmt.Sprint(unit))}
		if rapid.Bool().Draw(t, "fails") {
			u = record.UnitReport{Unit: unit, Failure: jobs.Failure{Kind: jobs.FailureCrash}}
		}
		r.Bundles[0].Units = append(r.Bundles[0].Units, u)
	}
	return reportID(r), r
}

func TestUnitsAreDeadAfterTheExpiry(t *testing.T) {
	terms := terms(0)
	l := ledger.New(terms)
	for _, c := range []struct {
		at   time.Duration
		dead bool
	}{
		{-ledger.Skew, false},
		{0, false},
		{1, true},
	} {
		now := expires.Add(c.at)
		if got := l.Unit(firstUnit, now).Status == ledger.Dead; got != c.dead || terms.Expired(now) != c.dead {
			t.Errorf("at %v: dead %v, expected %v", c.at, got, c.dead)
		}
	}
}

// TestForgottenWasNeverSaid takes reports and rulings out again, in any order, and adds the rulings that stay once more.
func TestForgottenWasNeverSaid(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		terms, all := drawTerms(t), drawSaid(t)
		seen := map[jobs.Digest]bool{} // the same twice is one
		all = slices.DeleteFunc(all, func(s said) bool {
			if s.report == nil {
				return false
			}
			id := reportID(s.report)
			defer func() { seen[id] = true }()
			return seen[id]
		})
		l := told(t, terms, all)
		var stay []said
		for _, s := range rapid.Permutation(all).Draw(t, "order") {
			switch forget := rapid.Bool().Draw(t, "forget"); {
			case forget && s.report != nil:
				l.Forget(reportID(s.report), s.report)
			case forget && s.ruling != nil:
				l.ForgetRuling(jobs.DigestOf(s.ruling.Encode()), s.ruling)
			default:
				stay = append(stay, s)
			}
		}
		for _, s := range stay {
			if s.ruling != nil {
				l.AddRuling(jobs.DigestOf(s.ruling.Encode()), s.ruling)
			}
		}
		equal(t, "forgotten", l, told(t, terms, stay))
	})
}
