package ledger_test

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

const u0 = uint64(firstUnit) // the unit that most of these tests are about

func TestFailuresAndRetries(t *testing.T) {
	fail := func(by string, attempt uint32) *record.Report { return reportOf(by, u0, attempt, "") }
	for _, c := range []struct {
		name    string
		retries uint32
		reports []*record.Report
		status  ledger.Status
		next    uint32
	}{
		{"nothing", 0, nil, ledger.Open, 0},
		{"no retries, one failure", 0, []*record.Report{fail("a", 0)}, ledger.Failed, 0},
		{"one retry, one failure", 1, []*record.Report{fail("a", 0)}, ledger.Open, 1},
		{"two agents fail in one attempt", 1, []*record.Report{fail("a", 0), fail("b", 0)}, ledger.Open, 1},
		{"one agent fails in two attempts", 1, []*record.Report{fail("a", 0), fail("a", 1)}, ledger.Failed, 0},
		{"attempts with a gap", 2, []*record.Report{fail("a", 0), fail("b", 7)}, ledger.Open, 1},
		{"the first attempt was another unit's", 2, []*record.Report{fail("a", 1)}, ledger.Open, 0},
		{"the highest attempt there is", 1, []*record.Report{fail("a", record.MaxAttempt)}, ledger.Open, 0},
		{"a success before", 0, []*record.Report{reportOf("a", u0, 0, "x"), fail("a", 1)}, ledger.Accepted, 0},
		{"a success after", 0, []*record.Report{fail("a", 0), reportOf("b", u0, 0, "x")}, ledger.Accepted, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := ledger.New(terms(c.retries))
			for _, r := range c.reports {
				if err := reported(r).tell(l); err != nil {
					t.Fatal(err)
				}
			}
			wantStatus(t, l, u0, c.status)
			if got := l.Attempt(u0 / bundleSize); got != c.next {
				t.Errorf("next attempt %d, expected %d", got, c.next)
			}
		})
	}
}

// TestP11ManyReportsOfOneUnit: of what an agent says of one unit so much counts and no more, and the same whatever came
// first. Others are heard beside it.
func TestP11ManyReportsOfOneUnit(t *testing.T) {
	var all []said
	for i := range uint32(300) {
		r := reportOf("flood", u0, i%100, "")
		r.Counter = uint64(i)
		r.LostRuns = []record.LostRun{{Unit: u0, Attempt: i % 100, CPU: time.Second}}
		r.Bundles[0].Units[0].Lineage = record.Lineage{}.After(agent("flood"), time.Second)
		all = append(all, reported(r))
	}
	all = append(all, reported(reportOf("honest", u0, 200, "x")), reported(reportOf("another", u0, 300, "x")))
	l := told(t, terms(0), all)
	wantStatus(t, l, u0, ledger.Accepted)
	if n := len(l.Tries(u0)); n != 64+2 {
		t.Errorf("%d reports count, expected 64 of the one and 2 of the others", n)
	}
	want := viewOf(l)
	slices.Reverse(all)
	if got := viewOf(told(t, terms(0), all)); !reflect.DeepEqual(got, want) {
		t.Errorf("in reverse order:\n%+v\n%+v", got, want)
	}
}

// TestP11ManyReportsOfALargeBundle: whoever speaks again and again of all units of the largest bundle, until some of it
// goes again, keeps nobody busy for long.
func TestP11ManyReportsOfALargeBundle(t *testing.T) {
	testenv.Slow(t)
	const size, most = manifest.MaxBundle, 2 * time.Second // far more than it takes, far less than if each unit took a look at all
	l := ledger.New(ledger.Terms{Job: theJob, Units: size, Bundle: size, Retries: 2, Expires: expires})
	timed := func(what string, f func()) {
		t.Helper()
		began := time.Now()
		if f(); time.Since(began) > most {
			t.Fatalf("to %s a report took %s", what, time.Since(began))
		}
	}
	add := func(n uint32, units uint64) (jobs.Digest, *record.Report) {
		t.Helper()
		id, r := reportOfBundles(0, 1, units)
		id[0], r.Bundles[0].Attempt = byte(n), n
		timed("add", func() {
			if _, err := l.AddReport(id, r); err != nil {
				t.Fatal(err)
			}
		})
		return id, r
	}
	add(0, size)
	id, r := add(1, size)
	for n := range uint32(64) {
		add(n+2, size/16)
	}
	timed("forget", func() { l.Forget(id, r) })
}

func TestFailedUnitShowsItsLastFailure(t *testing.T) {
	l := told(t, terms(1), []said{reported(reportOf("b", u0, 1, "")), reported(reportOf("a", u0, 0, ""))})
	u := wantStatus(t, l, u0, ledger.Failed)
	if u.Failure.Kind != jobs.FailureTrap || u.From.Author != agent("b") || u.From.Attempt != 1 || u.Attempts != 2 {
		t.Errorf("%+v", u)
	}
	if got := l.FailedRuns(u0 / bundleSize); got != nil {
		t.Errorf("failures of a unit that is not open: %v", got)
	}
}

func TestFailedRunsCountOnlyOpenUnits(t *testing.T) {
	l := told(t, terms(5), []said{
		reported(reportOf("a", u0, 0, "")), reported(reportOf("b", u0, 0, "")), reported(reportOf("a", u0+1, 1, "")),
		reported(reportOf("c", u0+2, 0, "")), reported(reportOf("d", u0+2, 1, "x")),
	})
	want := map[jobs.AgentID]int{agent("a"): 1, agent("b"): 1}
	if got := l.FailedRuns(u0 / bundleSize); !maps.Equal(got, want) {
		t.Errorf("%v, expected %v", got, want)
	}
	if got := l.Attempt(u0 / bundleSize); got != 2 {
		t.Errorf("next attempt %d, expected 2: 0 and 1 were used by different units", got)
	}
}

func TestLowestSuccessIsAcceptedAndOthersDiffer(t *testing.T) {
	first, second := "p", "q"
	if agent(first).Compare(agent(second)) > 0 {
		first, second = second, first
	}
	for _, c := range []struct {
		name    string
		reports []*record.Report
		want    string
		differs bool
	}{
		{"one", []*record.Report{reportOf(second, u0, 1, "x")}, "x", false},
		{"the same twice", []*record.Report{reportOf(first, u0, 0, "x"), reportOf(second, u0, 0, "x")}, "x", false},
		{"the lower attempt", []*record.Report{reportOf(first, u0, 1, "x"), reportOf(second, u0, 0, "y")}, "y", true},
		{"the lower agent", []*record.Report{reportOf(second, u0, 0, "x"), reportOf(first, u0, 0, "y")}, "y", true},
		{"one agent with two", []*record.Report{reportOf(first, u0, 1, "x"), reportOf(first, u0, 0, "y")}, "y", true},
		{"other platforms", []*record.Report{on("b", reportOf(second, u0, 0, "x")), on("a", reportOf(first, u0, 1, "y"))}, "x", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := ledger.New(terms(0))
			for _, r := range c.reports {
				if err := reported(r).tell(l); err != nil {
					t.Fatal(err)
				}
			}
			u := wantStatus(t, l, u0, ledger.Accepted)
			if u.Outcome != outcome(c.want) || u.Differs != c.differs {
				t.Errorf("%+v", u)
			}
			if got := l.Counts(before); got.Accepted != 1 || (got.Differs == 1) != c.differs || got.UsefulCPU != time.Second {
				t.Errorf("%+v", got)
			}
		})
	}
}

func rule(sequence uint64, what string) said {
	return said{ruling: &record.Ruling{
		Job: theJob, Sequence: sequence, Units: []record.RuledUnit{{Unit: u0, Outcome: outcome(what)}},
	}}
}

func TestRulingsSettle(t *testing.T) {
	x, y := reported(reportOf("a", u0, 0, "x")), reported(reportOf("b", u0, 1, "y"))
	failed := reported(reportOf("c", u0, 2, ""))
	a := agent("a")
	for _, c := range []struct {
		name   string
		said   []said
		status ledger.Status
		want   string
		ruled  bool
	}{
		{"over the lowest", []said{x, y, rule(0, "y")}, ledger.Accepted, "y", true},
		{"of the lowest", []said{x, y, rule(0, "x")}, ledger.Accepted, "x", true},
		{"the higher sequence", []said{x, y, rule(2, "y"), rule(1, "x")}, ledger.Accepted, "y", true},
		{"an outcome that nobody has", []said{x, y, rule(1, "z")}, ledger.Accepted, "x", false},
		{"a higher one that nobody has", []said{x, y, rule(1, "y"), rule(2, "z")}, ledger.Accepted, "x", false},
		{"before any report", []said{rule(1, "x")}, ledger.Open, "", false},
		{"over failures", []said{x, failed, rule(1, "x")}, ledger.Accepted, "x", true},
		{"what a failed unit wrote", []said{failed, rule(1, "")}, ledger.Failed, "", false},
		{"of a revoked agent", []said{x, y, rule(1, "x"), {revoke: &a}}, ledger.Accepted, "y", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := told(t, terms(0), c.said)
			u := wantStatus(t, l, u0, c.status)
			if (c.want != "" && u.Outcome != outcome(c.want)) || u.Ruled != c.ruled {
				t.Errorf("%+v", u)
			}
		})
	}
}

func TestTheRuledOutcomeNeedsNoReport(t *testing.T) {
	l := told(t, terms(0), []said{rule(2, "y"), rule(1, "x")})
	if ruled, other := l.RuledOutcome(u0), l.RuledOutcome(u0+1); ruled != outcome("y") || !other.IsZero() {
		t.Errorf("got %s and %s", ruled, other)
	}
}

func TestRulingOfAnotherJobIsNotLookedAt(t *testing.T) {
	l := told(t, terms(0), []said{reported(reportOf("a", u0, 0, "x")), reported(reportOf("b", u0, 1, "y"))})
	r := rule(1, "y").ruling
	r.Job[0]++
	if l.AddRuling(jobs.DigestOf(r.Encode()), r) || l.Unit(u0, before).Ruled {
		t.Error("it counts")
	}
}

func TestRevocationReopens(t *testing.T) {
	l := told(t, terms(1), []said{
		reported(reportOf("a", u0, 0, "x")), reported(reportOf("a", u0+1, 0, "")), reported(reportOf("b", u0+1, 1, "")),
	})
	wantStatus(t, l, u0, ledger.Accepted)
	wantStatus(t, l, u0+1, ledger.Failed)
	l.Revoke(agent("a"))
	wantStatus(t, l, u0, ledger.Open)
	wantStatus(t, l, u0+1, ledger.Open)
	if got := l.OpenUnits(u0/bundleSize, before); len(got) != bundleSize {
		t.Errorf("open: %v", got)
	}
	if got := l.FailedRuns(u0 / bundleSize); len(got) != 1 || got[agent("b")] != 1 {
		t.Errorf("failed by %v", got)
	}
	if c := l.Counts(before); c.Open != nUnits || c.UsefulCPU != 0 || c.CPU != 3*time.Second {
		t.Errorf("%+v", c)
	}
}

func TestPoolsOfOneAndTwoAgents(t *testing.T) {
	for _, c := range []struct {
		name   string
		agents int
	}{
		{"one agent", 1},
		{"two agents", 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := ledger.New(terms(0))
			for unit := uint64(firstUnit); unit < firstUnit+nUnits; unit++ {
				for i := range c.agents {
					if err := reported(reportOf(fmt.Sprint(i), unit, 0, "x")).tell(l); err != nil {
						t.Fatal(err)
					}
				}
			}
			if got := l.Counts(before); got.Accepted != nUnits || got.Open != 0 || got.Differs != 0 {
				t.Errorf("%+v", got)
			}
		})
	}
}

func TestWhatEndsAJob(t *testing.T) {
	x := reported(reportOf("a", u0, 0, "x"))
	for _, c := range []struct {
		name string
		said []said
		want ledger.Status
	}{
		{"cancel", []said{x, {cancel: true}}, ledger.Dead},
		{"seal", []said{x, {seal: true}}, ledger.Sealed},
		{"cancel of a sealed job", []said{x, {seal: true}, {cancel: true}}, ledger.Dead},
		{"its submitter revoked", []said{x, {revoke: &submitter}}, ledger.Dead},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := told(t, terms(0), c.said)
			if u := wantStatus(t, l, u0, c.want); u.Outcome != outcome("x") {
				t.Errorf("its outcome is forgotten: %+v", u)
			}
			wantStatus(t, l, u0+1, c.want)
			if got := l.Counts(before); got.Sealed+got.Dead != nUnits || got.Open+got.Accepted != 0 || got.UsefulCPU != time.Second {
				t.Errorf("%+v", got)
			}
			if b, ok := l.NextOpen(0, before); ok || l.OpenUnits(u0/bundleSize, before) != nil {
				t.Errorf("bundle %d is open", b)
			}
		})
	}
}

func TestReportsThatDoNotBelongHere(t *testing.T) {
	for name, spoil := range map[string]func(*record.Report){
		"another job":       func(r *record.Report) { r.Job[0]++ },
		"another shard":     func(r *record.Report) { r.Shard = 0 },
		"a unit too low":    func(r *record.Report) { r.Bundles[0].Bundle, r.Bundles[0].Units[0].Unit = 3, firstUnit-1 },
		"a unit too high":   func(r *record.Report) { r.Bundles[0].Bundle, r.Bundles[0].Units[0].Unit = 7, firstUnit+nUnits },
		"a unit far away":   func(r *record.Report) { r.Bundles[0].Units[0].Unit = 1<<64 - 1 },
		"a bundle far away": func(r *record.Report) { r.Bundles[0].Bundle = 1<<64 - 1 },
		"another bundle":    func(r *record.Report) { r.Bundles[0].Bundle++ },
		"one bad among good": func(r *record.Report) {
			r.Bundles = append(r.Bundles, record.BundleReport{Bundle: 1, Units: []record.UnitReport{{Unit: 3}}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := ledger.New(terms(0))
			r := reportOf("a", u0, 0, "x")
			spoil(r)
			if fresh, err := l.AddReport(reportID(r), r); fresh || jobs.KindOf(err) != jobs.Invalid {
				t.Fatalf("%v, %v", fresh, err)
			}
			if c := l.Counts(before); c != (ledger.Counts{Open: nUnits}) {
				t.Errorf("%+v", c)
			}
		})
	}
}

func TestUnitsBeyondTheShard(t *testing.T) {
	l := ledger.New(terms(0))
	for _, unit := range []uint64{0, firstUnit - 1, firstUnit + nUnits, 1<<64 - 1} {
		if got := l.Unit(unit, before); got != (ledger.Unit{}) {
			t.Errorf("unit %d: %+v", unit, got)
		}
	}
	for _, bundle := range []uint64{0, firstUnit/bundleSize - 1, firstUnit/bundleSize + nBundles, 1<<64 - 1} {
		if l.OpenUnits(bundle, before) != nil || l.FailedRuns(bundle) != nil || l.Attempt(bundle) != 0 {
			t.Errorf("bundle %d has units", bundle)
		}
	}
	if b, ok := l.NextOpen(1<<64-1, before); ok {
		t.Errorf("next open bundle %d", b)
	}
}

// TestTries: every run of a unit that somebody reported, in the order of attempts, but for those of revoked agents.
func TestTries(t *testing.T) {
	l := ledger.New(terms(3))
	revoked := agent("revoked")
	for _, s := range []said{
		reported(reportOf("b", u0, 1, "x")),
		reported(reportOf("a", u0, 0, "")),
		reported(reportOf("revoked", u0, 2, "y")),
		reported(reportOf("a", u0+1, 0, "z")),
		{revoke: &revoked},
		{seal: true},
	} {
		if err := s.tell(l); err != nil {
			t.Fatal(err)
		}
	}
	tries := l.Tries(u0)
	if len(tries) != 2 {
		t.Fatalf("%d tries, expected 2: %+v", len(tries), tries)
	}
	if first := tries[0]; !first.Failure.Failed() || first.From.Author != agent("a") || first.From.Attempt != 0 {
		t.Errorf("first %+v", first)
	}
	if second := tries[1]; second.Failure.Failed() || second.Outcome != outcome("x") || second.From.Author != agent("b") || second.From.Attempt != 1 {
		t.Errorf("second %+v", second)
	}
	if n := len(l.Tries(firstUnit + nUnits)); n != 0 {
		t.Errorf("a unit of another shard has %d tries", n)
	}
}
