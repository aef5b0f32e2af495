package steward

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	gridv1 "idlegrid/proto/grid/v1"
)

// newTimedTable returns a table whose leases last, and whose successes report the given time.
func newTimedTable(t tester, units uint64, bundle uint32, unitTime time.Duration) *table {
	b := newTable(t, units, bundle)
	b.m.Timeout, b.unitTime = 24*time.Hour, unitTime
	return b
}

// repeat sends a heartbeat in each lease period.
func (b *table) repeat(ask Ask, d time.Duration) {
	for range d / DefaultPeriod {
		b.after(DefaultPeriod).send(ask)
	}
}

func (b *table) runFor(who int, d time.Duration, held ...uint64) {
	b.repeat(Ask{Agent: agent(who), Held: runs(held...)}, d)
}

func (b *table) expectRestarts(restarts, lostMinutes uint32) {
	b.t.Helper()
	if got := b.l.runTimes(b.led, b.now); got.GetRestarts() != restarts || got.GetLostMinutes() != lostMinutes {
		b.t.Fatalf("got %v, expected %d restarts and %d lost minutes", got, restarts, lostMinutes)
	}
}

func TestRunawayRule(t *testing.T) {
	all := held(0, 1, 2, 3)
	for name, c := range map[string]struct {
		finished      int
		unitTime, age time.Duration
		ask           Ask
		want          bool
	}{
		"an endless loop among short units": {3, time.Second, 16 * time.Minute, Ask{}, true},
		"a short unit that may be frozen":   {3, time.Second, 14 * time.Minute, Ask{}, false},
		"a normal spread":                   {3, time.Hour, 3 * time.Hour, Ask{}, false},
		"an endless loop among long units":  {3, time.Hour, 5 * time.Hour, Ask{}, true},
		"no unit has finished":              {0, 0, 5 * time.Hour, Ask{}, false},
		"one unit has exited early":         {1, time.Second, 5 * time.Hour, Ask{}, false},
		"queued":                            {3, time.Second, time.Hour, Ask{notStarted: true}, false},
		"waiting for a transfer":            {3, time.Second, time.Hour, Ask{TransferBytes: 1 << 30}, false},
	} {
		t.Run(name, func(t *testing.T) {
			b := newTimedTable(t, 4, 1, c.unitTime)
			b.lends(1, 4, nil, all...)
			b.done(1, all[:c.finished]...)
			c.ask.Agent, c.ask.Held = agent(1), runs(all[c.finished:]...)
			b.repeat(c.ask, c.age)
			if got := b.l.isRunaway(3, b.led, b.now); got != c.want {
				t.Errorf("got %v, expected %v", got, c.want)
			}
		})
	}
}

func TestRunawayMovesBetweenAgents(t *testing.T) {
	b := newTimedTable(t, 2, 1, time.Minute)
	b.lends(1, 2, nil, 0, 1)
	b.done(1, 0)
	b.runFor(1, time.Hour, 1)
	b.after(time.Hour).lends(2, 1, nil, 1)
	b.runFor(2, 2*time.Minute, 1)
	runaway := &gridv1.UnitTime{Unit: 1, Minutes: 60, Restarts: 1}
	want := &gridv1.RunTimes{
		Longest: &gridv1.UnitTime{Unit: 1, Minutes: 2, Restarts: 1}, RunawayCount: 1, Runaways: []*gridv1.UnitTime{runaway},
		LongestSuccessSeconds: 60, Restarts: 1, LostMinutes: 60, MostRestarted: runaway,
	}
	if got := b.l.runTimes(b.led, b.now); !proto.Equal(got, want) {
		t.Fatalf("got %v, expected %v", got, want)
	}
	b.l.runs.sequence++
	b.l.runs = runLogFromProto(b.l.runs.toProto(), b.m)
	if got := b.l.runTimes(b.led, b.now); !proto.Equal(got, want) {
		t.Fatalf("from a copy of the log: got %v, expected %v", got, want)
	}
	if b.done(2, 1); b.l.isRunaway(1, b.led, b.now) {
		t.Error("a finished unit is a runaway")
	}
	b.expectRestarts(1, 60)
}

func TestRunawayWithinABundle(t *testing.T) {
	b := newTimedTable(t, 10, 10, 5*time.Minute)
	b.lends(1, 1, nil, 0)
	for unit := range uint64(7) {
		if b.runFor(1, 5*time.Minute, 0); b.l.isRunaway(0, b.led, b.now) {
			t.Fatalf("unit %d is a runaway", unit)
		}
		b.report(1, 0, false, unit)
	}
	b.runFor(1, 21*time.Minute, 0)
	if got := b.l.runTimes(b.led, b.now).GetRunaways(); len(got) != 1 || got[0].GetUnit() != 7 || got[0].GetMinutes() != 21 {
		t.Errorf("got %v, expected unit 7 with 21 minutes", got)
	}
}

func TestRestarts(t *testing.T) {
	moveTo := func(b *table, who int) { b.after(2*DefaultTTL).lends(who, 1, nil, 1) }
	resume := func(b *table) {
		b.send(Ask{Agent: agent(1), Held: runs(1), progress: map[uint64]progress{1: {kept: time.Hour}}})
	}
	for name, c := range map[string]struct {
		ran            time.Duration
		then           func(*table)
		restarts, lost uint32
	}{
		"the agent is killed":          {time.Hour, func(b *table) { moveTo(b, 2) }, 1, 60},
		"the agent restarts at once":   {time.Hour, func(b *table) { b.lends(1, 1, nil, 1) }, 1, 60},
		"the next lessee never starts": {time.Hour, func(b *table) { moveTo(b, 2); moveTo(b, 3) }, 1, 60},
		"killed twice":                 {time.Hour, func(b *table) { moveTo(b, 2); b.runFor(2, time.Hour, 1); moveTo(b, 1) }, 2, 120},
		"a few seconds":                {30 * time.Second, func(b *table) { moveTo(b, 2) }, 0, 0},
		"a short unit was frozen":      {11 * time.Minute, func(b *table) { moveTo(b, 2) }, 0, 0},
		"a retry":                      {time.Hour, func(b *table) { b.report(1, 1, true); moveTo(b, 2) }, 0, 0},
		"a kept unit resumes":          {time.Hour, func(b *table) { moveTo(b, 2); resume(b) }, 0, 0},
		"a kept unit was overtaken": {time.Hour, func(b *table) {
			moveTo(b, 2)
			b.repeat(executing(2, progress{running: 2 * time.Hour}, 1), 2*time.Hour)
			resume(b)
		}, 1, 60},
	} {
		t.Run(name, func(t *testing.T) {
			b := newTimedTable(t, 2, 1, 5*time.Second)
			b.lends(1, 2, nil, 0, 1)
			b.done(1, 0)
			b.runFor(1, c.ran, 1)
			c.then(b)
			b.expectRestarts(c.restarts, c.lost)
		})
	}
}

func TestCopyIsNotARestart(t *testing.T) {
	b := newTimedTable(t, 1, 1, 0)
	b.lends(1, 1, nil, 0)
	b.runFor(1, 5*time.Minute, 0)
	if lend, _ := b.send(Ask{Agent: agent(2), Slots: 1, CopySlots: 1, UnitTime: 2 * time.Minute}); len(lend) != 1 {
		t.Fatalf("got %v, expected a copy", lend)
	}
	b.runFor(2, 2*time.Minute, 0)
	b.expectRestarts(0, 0)
	if got := b.l.runTimes(b.led, b.now).GetLongest(); got.GetMinutes() != 2 {
		t.Errorf("got %v, expected the 2 minutes of the copy, because the original's lease has expired", got)
	}
}

func TestRestartFromACheckpoint(t *testing.T) {
	for unsaved, restarts := range map[time.Duration]uint32{11 * time.Minute: 0, 40 * time.Minute: 1} {
		b := newTimedTable(t, 1, 1, 0)
		b.lends(1, 1, nil, 0)
		b.runFor(1, time.Hour, 0)
		b.repeat(Ask{Agent: agent(1), Held: runs(0), savedCPU: func(uint64) (time.Duration, bool) { return time.Second, true }}, unsaved)
		b.after(DefaultTTL).lends(2, 1, nil, 0)
		b.runFor(2, time.Hour, 0)
		b.expectRestarts(restarts, 40*restarts)
		if got := b.l.runTimes(b.led, b.now); got.GetLongest().GetMinutes() != 120 || !got.GetCheckpointed() {
			t.Errorf("got %v, expected 120 minutes with a checkpoint", got)
		}
	}
}

func BenchmarkRunTimes(b *testing.B) {
	tab := newTimedTable(b, 4000, 1, 0)
	lend, _ := tab.ask(1, 4000)
	tab.repeat(Ask{Agent: agent(1), Held: lend}, 20*time.Minute)
	for b.Loop() {
		tab.l.runTimes(tab.led, tab.after(time.Microsecond).now)
	}
}

func TestEndlessLoopWakesNoPCUnlessTheJobStatesATimeout(t *testing.T) {
	for isDefault, want := range map[bool]uint64{true: 1, false: 0} {
		b := newTimedTable(t, 2, 1, time.Second)
		b.m.TimeoutIsDefault = isDefault
		b.lends(1, 2, nil, 0, 1)
		b.done(1, 0)
		b.runFor(1, time.Hour, 1)
		b.l.leases.expire(b.after(time.Hour).now)
		if got := b.l.waitingRunaways(b.led, b.now); got != want {
			t.Errorf("default timeout: %v; %d units wake no PC, expected %d", isDefault, got, want)
		}
		b.lends(4, 1, nil, 1)
	}
}
