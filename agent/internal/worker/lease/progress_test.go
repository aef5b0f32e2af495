package lease

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	gridv1 "idlegrid/proto/grid/v1"
)

const minuteMs = 60_000

// timedFixture is a table with one bundle of two units, the first of which is running.
type timedFixture struct {
	*fixture
	run    *Run
	sample Sample
	now    time.Time
}

func newTimedFixture() *timedFixture {
	f := &timedFixture{fixture: newFixture(2, 2), sample: Sample{ExecutingSince: now}, now: now}
	f.grant(0, 1)
	f.run, _ = f.start(1)
	return f
}

// pass lets minutes pass, in each of which the process uses some CPU time.
func (f *timedFixture) pass(minutes int, cpu time.Duration) {
	for range minutes {
		f.now, f.sample.CPU = f.now.Add(time.Minute), f.sample.CPU+cpu
		f.run.Observe(f.sample, f.now)
	}
}

func (f *timedFixture) setFrozen(frozen bool) {
	f.run.SetFrozen(frozen, f.now)
	f.run.Observe(f.sample, f.now)
	f.UnparkIfThawed(f.run)
}

func (f *timedFixture) expect(t *testing.T, want *gridv1.RunProgress) {
	t.Helper()
	if got := append(f.Progress(f.now), nil)[0]; !proto.Equal(got, want) {
		t.Errorf("got %v, expected %v", got, want)
	}
}

func TestProgressHidesTheOwnersVisitsUntilTheUnitIsParked(t *testing.T) {
	f := newTimedFixture()
	f.expect(t, nil)
	f.pass(30, time.Minute)
	f.setFrozen(true)
	f.pass(20, 0)
	f.expect(t, &gridv1.RunProgress{RunningMs: 50 * minuteMs})
	f.Release(In(All), OwnerReturnedKeep, f.now)
	f.pass(60, 0)
	f.expect(t, nil)
	f.setFrozen(false)
	f.pass(5, time.Minute)
	f.expect(t, &gridv1.RunProgress{KeptMs: 30 * minuteMs, RunningMs: 5 * minuteMs})
}

func TestProgressExcludesDownloadsAndSleep(t *testing.T) {
	f := newTimedFixture()
	f.sample = Sample{}
	f.pass(20, 0)
	f.expect(t, &gridv1.RunProgress{})
	f.sample = Sample{ExecutingSince: f.now, Checkpoint: time.Hour}
	f.pass(3, time.Minute)
	f.now = f.now.Add(8 * time.Hour)
	f.run.Interrupted(f.now)
	f.pass(1, time.Minute)
	f.expect(t, &gridv1.RunProgress{CheckpointMs: 60 * minuteMs, KeptMs: 3 * minuteMs, RunningMs: minuteMs})
}

func TestProgressIncludesABundlesFinishedUnits(t *testing.T) {
	f := newTimedFixture()
	f.pass(7, time.Minute)
	f.End(f.run)
	f.run.Succeeded()
	f.expect(t, &gridv1.RunProgress{OtherUnitsMs: 7 * minuteMs})
	f.run, _ = f.start(1)
	f.sample = Sample{ExecutingSince: f.now}
	f.pass(2, time.Minute)
	f.expect(t, &gridv1.RunProgress{RunningMs: 2 * minuteMs, OtherUnitsMs: 7 * minuteMs})
}

func TestStalledRun(t *testing.T) {
	for name, c := range map[string]struct {
		cpuPerMinute time.Duration
		want         bool
	}{"blocked": {100 * time.Millisecond, true}, "mostly waiting": {2 * time.Second, false}, "not measured": {0, false}} {
		t.Run(name, func(t *testing.T) {
			f := newTimedFixture()
			f.pass(11, c.cpuPerMinute)
			f.setFrozen(true) // This must not show.
			f.expect(t, &gridv1.RunProgress{RunningMs: 11 * minuteMs, Stalled: c.want})
			f.setFrozen(false)
			f.pass(1, time.Minute)
			f.expect(t, &gridv1.RunProgress{RunningMs: 12 * minuteMs})
		})
	}
}

func TestOnlyTheGrantMakesADeliberateCopy(t *testing.T) {
	listed := map[bool][]*gridv1.Run{true: {{Count: 1}}}
	for _, granted := range []bool{true, false} {
		f := newTimedFixture()
		f.SetCopies(listed[granted], nil)
		f.SetCopies(listed[!granted], nil)
		f.pass(1, time.Minute)
		f.expect(t, &gridv1.RunProgress{RunningMs: minuteMs, Copy: granted})
	}
}

func TestProgressIncludesParallelUnits(t *testing.T) {
	f := newTimedFixture()
	blocked, _ := f.start(1)
	f.pass(30, time.Minute)
	blocked.Observe(Sample{ExecutingSince: f.now.Add(-20 * time.Minute), CPU: time.Second}, f.now)
	f.expect(t, &gridv1.RunProgress{RunningMs: 30 * minuteMs, OtherUnitsMs: 20 * minuteMs, Stalled: true})
}

func TestProgressIsExactOnlyWhileContested(t *testing.T) {
	f := newTimedFixture()
	f.sample.CPU = time.Hour // of earlier units
	f.pass(30, 15*time.Second)
	f.setFrozen(true)
	f.pass(8, 0)
	f.setFrozen(false)
	if first, again := f.SetContested([]uint64{7, 0}), f.SetContested([]uint64{0}); !first || again {
		t.Errorf("the contest is new at first: %v; the second time: %v", first, again)
	}
	f.pass(2, 15*time.Second)
	f.expect(t, &gridv1.RunProgress{RunningMs: 32 * minuteMs, Exact: true, CpuUsPerSecond: 250_000})
	f.setFrozen(true)
	f.pass(1, 0)
	f.expect(t, &gridv1.RunProgress{RunningMs: 32 * minuteMs, CpuUsPerSecond: 250_000})
	f.SetContested(nil)
	f.pass(5, 0)
	f.expect(t, &gridv1.RunProgress{RunningMs: 46 * minuteMs})
}

func TestRunIsHinderedOnlyByTimeLostToItsPC(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		running, lost, frozen, afterwards time.Duration
		want                              bool
	}{
		"a very long run":           {running: 20 * time.Hour},
		"frozen at its start":       {running: 2 * s, frozen: 15 * s, want: true},
		"frozen for a moment":       {running: 2 * s, frozen: 14 * s},
		"frozen for less than run":  {running: time.Hour, frozen: 59 * time.Minute},
		"frozen for longer":         {running: 5 * time.Minute, frozen: 6 * time.Minute, want: true},
		"recovered":                 {running: 2 * s, frozen: time.Minute, afterwards: time.Minute},
		"starved":                   {running: 20 * s, lost: 19 * s, want: true},
		"sharing a core":            {running: time.Hour, lost: 30 * time.Minute},
		"frozen and starved add up": {running: 60 * s, lost: 20 * s, frozen: 21 * s, want: true},
	} {
		f := newTimedFixture()
		f.now, f.sample.Lost = f.now.Add(c.running), c.lost
		f.setFrozen(true)
		f.now = f.now.Add(c.frozen)
		f.setFrozen(false)
		f.now = f.now.Add(c.afterwards)
		if f.run.Observe(f.sample, f.now); f.Progress(f.now)[0].GetHindered() != c.want {
			t.Errorf("%s: %v", name, f.Progress(f.now))
		}
	}
}

func TestResumedUnitIsNotHinderedByTheTimeThatItWasKept(t *testing.T) {
	f := newTimedFixture()
	f.pass(5, time.Minute)
	f.setFrozen(true)
	f.pass(10, 0)
	f.expect(t, &gridv1.RunProgress{RunningMs: 15 * minuteMs / 2, Hindered: true})
	f.Release(In(All), OwnerReturnedKeep, f.now)
	f.pass(600, 0)
	f.setFrozen(false)
	f.pass(1, time.Minute)
	f.expect(t, &gridv1.RunProgress{KeptMs: 5 * minuteMs, RunningMs: minuteMs})
}

func TestBundleWithAHealthyUnitIsNotHindered(t *testing.T) {
	f := newTimedFixture()
	starved, _ := f.start(1)
	f.pass(3, time.Minute)
	starved.Observe(Sample{ExecutingSince: f.now.Add(-time.Minute), Lost: time.Minute}, f.now)
	f.expect(t, &gridv1.RunProgress{RunningMs: 3 * minuteMs, OtherUnitsMs: minuteMs / 2})
}

func TestStartIsAnnouncedIfTheBundleMayRunElsewhere(t *testing.T) {
	for name, c := range map[string]struct {
		waited time.Duration
		copies []*gridv1.Run
		want   *gridv1.RunProgress
	}{
		"at once":               {time.Second, nil, nil},
		"after an installation": {time.Minute, nil, &gridv1.RunProgress{RunningMs: 1}},
		"a copy":                {time.Second, []*gridv1.Run{{Count: 1}}, &gridv1.RunProgress{RunningMs: 1, Copy: true}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newTimedFixture()
			f.SetCopies(c.copies, nil)
			f.now = f.now.Add(c.waited)
			early := f.run.Observe(Sample{}, f.now)
			started := Sample{ExecutingSince: f.now}
			if first, again := f.run.Observe(started, f.now), f.run.Observe(started, f.now); early || first != (c.want != nil) || again {
				t.Errorf("announced before the start: %v; at the start: %v; again: %v", early, first, again)
			}
			f.expect(t, c.want)
		})
	}
}

func TestEarlierContestDoesNotRevealLaterFreezes(t *testing.T) {
	f := newTimedFixture()
	f.pass(1, time.Minute)
	f.setFrozen(true)
	f.SetContested([]uint64{0})
	f.pass(7, 0)
	f.SetContested(nil)
	for i, frozen := range []bool{false, true, false} {
		f.setFrozen(frozen)
		f.pass(2, time.Minute)
		f.expect(t, &gridv1.RunProgress{RunningMs: uint64(5+i) * minuteMs, Hindered: true})
	}
}

func TestEndedUnitIsNotExecutingWhileItsResultIsStored(t *testing.T) {
	f := newTimedFixture()
	f.pass(3, time.Minute)
	f.sample.ExecutingSince = time.Time{}
	f.pass(60, 0)
	f.expect(t, &gridv1.RunProgress{OtherUnitsMs: 3 * minuteMs})
	if f.sample.ExecutingSince = f.now; !f.run.Observe(f.sample, f.now) {
		t.Error("the start of the bundle's next unit is not announced")
	}
}
