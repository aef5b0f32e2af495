package steward

import (
	"slices"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs/manifest"
)

// holdFor has agents keep their leases on bundle 0 for a while.
func (b *table) holdFor(d time.Duration, agents ...int) {
	for end := b.now.Add(d); b.now.Before(end); {
		b.after(time.Second)
		for _, who := range agents {
			b.ask(who, 0, 0)
		}
	}
}

func idle(who int) Ask { return Ask{Agent: agent(who), Slots: 1, CopySlots: 1, UnitTime: time.Minute} }

// executing returns the heartbeat of an agent whose bundles have the same progress.
func executing(who int, p progress, bundles ...uint64) Ask {
	ask := Ask{Agent: agent(who), Held: runs(bundles...), progress: map[uint64]progress{}}
	for _, bundle := range bundles {
		ask.progress[bundle] = p
	}
	return ask
}

func TestWhichLeasesAreCopied(t *testing.T) {
	const never = 0
	healthy := func(age time.Duration) progress { return progress{running: age} }
	for name, c := range map[string]struct {
		report         func(age time.Duration) progress
		defaultTimeout bool
		want           time.Duration // the first heartbeat after which a copy starts
	}{
		"a long run":                    {healthy, false, never},
		"the same without a timeout":    {healthy, true, 8*time.Hour + DefaultPeriod},
		"an agent that understates it":  {func(time.Duration) progress { return progress{running: time.Second} }, true, 8*time.Hour + DefaultPeriod},
		"a hindered run":                {func(age time.Duration) progress { return progress{running: age, hindered: age > time.Minute} }, false, 75 * time.Second},
		"a stalled run":                 {func(age time.Duration) progress { return progress{running: age, stalled: age >= time.Hour} }, false, time.Hour},
		"a unit that does not start":    {func(time.Duration) progress { return progress{} }, false, 75 * time.Second},
		"a bundle of many short units":  {func(age time.Duration) progress { return progress{otherUnits: age} }, false, never},
		"a result that is never stored": {func(age time.Duration) progress { return progress{otherUnits: min(age, time.Hour)} }, false, time.Hour + 90*time.Second},
	} {
		b := newTimedTable(t, 2, 1, time.Second)
		b.m.TimeoutIsDefault = c.defaultTimeout
		b.send(Ask{Agent: agent(1), Slots: 2, Speed: 250, UnitTime: time.Second})
		b.done(1, 1)
		got := time.Duration(never)
		for age := DefaultPeriod; age < b.m.Timeout && got == never; age += DefaultPeriod {
			b.after(DefaultPeriod).send(executing(1, c.report(age), 0))
			if lend, _ := b.send(Ask{Agent: agent(2), Slots: 1, CopySlots: 1, Speed: 4000, UnitTime: time.Second}); len(lend) > 0 {
				got = age
			}
		}
		if got != c.want {
			t.Errorf("%s: copied after %s, expected %s", name, got, c.want)
		}
	}
}

func TestCopyNeedsTheJobsAndTheAgentsConsent(t *testing.T) {
	for name, c := range map[string]struct {
		copies    int32
		copySlots uint32
		want      int
	}{"both": {0, 1, 1}, "turned off": {manifest.NoCopies, 1, 0}, "no copy slots": {0, 0, 0}} {
		b := newTable(t, 1, 1)
		b.m.Copies = c.copies
		b.send(executing(1, progress{running: time.Minute, hindered: true}, 0))
		if a := b.l.exchange(Ask{Agent: agent(2), Slots: 1, CopySlots: c.copySlots}, b.led, b.now); len(a.lend) != c.want || len(a.copies) != c.want || len(a.backstops) > 0 {
			t.Errorf("%s: %+v", name, a)
		}
	}
}

// With a long lease period, a unit runs for minutes before its first heartbeat.
func TestSilenceDoesNotShowThatALeaseIsIdle(t *testing.T) {
	b := newTimedTable(t, 1, 1, 0)
	b.l.leases.ttl = time.Hour
	b.lends(1, 1, nil, 0)
	if b.after(10*time.Minute).copiesFor(2) != 0 {
		t.Error("copied before a heartbeat")
	}
	if b.lends(1, 0, held(0)); b.copiesFor(2) != 1 {
		t.Error("not copied after a heartbeat without progress")
	}
}

func TestBackstopCopiesOneBundleAtATime(t *testing.T) {
	b := newTimedTable(t, 3, 1, time.Hour)
	b.m.TimeoutIsDefault = true
	long := progress{running: 9 * time.Hour}
	b.send(executing(1, long, 0, 1, 2))
	if a := b.l.exchange(Ask{Agent: agent(2), Slots: 8, CopySlots: 8}, b.led, b.now); !slices.Equal(bundles(a.lend), held(0)) || !slices.Equal(a.backstops, held(0)) {
		t.Fatalf("got %+v, expected one backstop", a)
	}
	a := b.l.exchange(executing(2, progress{running: time.Minute, copy: true}, 0), b.led, b.now)
	if further := b.copiesFor(3); !slices.Equal(a.backstops, held(0)) || further != 0 {
		t.Fatalf("got %+v and %d further copies", a, further)
	}
	b.send(executing(1, progress{running: 9 * time.Hour, hindered: true}, 0, 1, 2))
	if a := b.l.exchange(executing(2, progress{running: time.Minute, copy: true}, 0), b.led, b.now); !slices.Equal(a.backstops, held(0)) {
		t.Fatalf("a hindered original removes the backstop's warning: %+v", a)
	}
	b.send(executing(1, long, 0, 1, 2))
	if b.done(2, 0); b.copiesFor(3) != 1 {
		t.Error("the next bundle gets no copy")
	}
}

func TestBackstopThatDoesNotWorkIsReplacedByOne(t *testing.T) {
	for name, bad := range map[string]progress{
		"stalled":     {running: time.Hour, copy: true, stalled: true},
		"not started": {copy: true},
	} {
		b := newTimedTable(t, 3, 1, time.Hour)
		b.m.TimeoutIsDefault = true
		originals := executing(1, progress{running: 9 * time.Hour}, 0, 1, 2)
		b.send(originals)
		first := b.copiesFor(2)
		for range 2 * MaxIdle / DefaultPeriod {
			b.after(DefaultPeriod).send(originals)
			b.heartbeat(2, bad)
		}
		if second, third := b.copiesFor(3), b.copiesFor(4); first != 1 || second != 1 || third != 0 {
			t.Errorf("%s: three PCs get %d, %d and %d copies, expected 1, 1 and 0", name, first, second, third)
		}
	}
}

func TestReplacementOfABackstopThatStalledInTheLeadIsABackstop(t *testing.T) {
	b := newTimedTable(t, 2, 1, time.Hour)
	b.m.TimeoutIsDefault = true
	b.send(executing(1, progress{running: 9 * time.Hour}, 0, 1))
	b.copiesFor(2)
	b.heartbeat(2, progress{running: 10 * time.Hour, copy: true, stalled: true})
	if a := b.l.exchange(Ask{Agent: agent(3), Slots: 8, CopySlots: 8}, b.led, b.now); !slices.Equal(a.backstops, held(0)) {
		t.Errorf("got %+v, expected one backstop", a)
	}
	if further := b.copiesFor(4); further != 0 {
		t.Errorf("got %d further copies", further)
	}
}

func TestEachSuccessAllowsOneCopyOfAStalledRun(t *testing.T) {
	for successes, want := range []int{1, 1, 2, 3} {
		b := newTimedTable(t, 8, 1, time.Second)
		b.lends(1, 8, nil, 0, 1, 2, 3, 4, 5, 6, 7)
		for bundle := range uint64(successes) {
			b.done(1, bundle)
		}
		b.send(executing(1, progress{running: time.Hour, stalled: true}, held(0, 1, 2, 3, 4, 5, 6, 7)[successes:]...))
		if got := b.copiesFor(2) + b.copiesFor(3); got != want {
			t.Errorf("%d copies after %d successes, expected %d", got, successes, want)
		}
	}
}

func TestHinderedCopyMovesToAnotherPC(t *testing.T) {
	b := newTimedTable(t, 1, 1, 0)
	b.m.Copies = 1
	if b.heartbeat(1, progress{running: time.Minute, hindered: true}); b.copiesFor(2) != 1 {
		t.Fatal("a hindered run was not copied")
	}
	b.expectVerdict(2, progress{running: 20 * time.Second, copy: true, hindered: true}, stopRun)
	if same, other := b.copiesFor(2), b.copiesFor(3); same != 0 || other != 1 {
		t.Errorf("the same PC gets %d copies, and another one %d", same, other)
	}
}

func TestHinderedCopiesBackOff(t *testing.T) {
	for otherPCs, want := range map[int]int{1: 2, 9: 2 * maxEndedLeases} {
		b := newTimedTable(t, 1, 1, 0)
		starts := 0
		for round := range int(50 * time.Minute / DefaultPeriod) {
			b.after(DefaultPeriod).heartbeat(1, progress{running: time.Hour, hindered: true})
			if who := 2 + round%otherPCs; b.copiesFor(who) > 0 {
				starts++
				b.heartbeat(who, progress{running: 10 * time.Second, copy: true, hindered: true})
			}
		}
		if starts != want {
			t.Errorf("%d other PCs started %d copies in 50 minutes, expected %d", otherPCs, starts, want)
		}
	}
}

func TestAtMostThreeRunsAndAFailureDropsNone(t *testing.T) {
	b := newTable(t, 1, 1).withRetries(0)
	b.lends(1, 1, nil, 0)
	lessees := []int{1}
	for who := 2; who <= 4; who++ {
		b.holdFor(2*time.Minute, lessees...)
		if lend, _ := b.send(idle(who)); len(lend) == 1 && lend[0].Trial {
			lessees = append(lessees, who)
		}
	}
	if !slices.Equal(lessees, []int{1, 2, 3}) {
		t.Fatalf("the lessees are %v", lessees)
	}
	b.report(1, 0, true)
	b.lends(2, 0, held(0))
	b.done(2, 0)
	if _, drop := b.ask(3, 0, 0); len(drop) != 1 {
		t.Error("a copy outlives a success")
	}
}

func TestParkedUnitResumesBesideAnotherLessee(t *testing.T) {
	b := newTable(t, 1, 1)
	b.m.Copies = manifest.NoCopies
	b.lends(1, 1, nil, 0)
	b.lends(1, 0, nil)
	b.after(time.Hour).lends(2, 1, nil, 0)
	b.lends(1, 0, held(0))
	b.lends(2, 0, held(0))
	if g := b.l.leases.grantOf(0, agent(1)); g == nil || !g.since.Equal(b.now) {
		t.Errorf("the restored lease is %+v", g)
	}
	if _, drop := b.ask(3, 0, 0); len(drop) != 1 {
		t.Error("an agent that never had the bundle keeps it")
	}
}

func TestReleasedBundleWithTheLeastProgressIsLeasedFirst(t *testing.T) {
	for name, c := range map[string]struct {
		speed uint32 // of the second lessee, which holds its bundle half as long as the first
		want  uint64
	}{"equal PCs": {1000, 1}, "a much faster PC": {3000, 0}} {
		b := newTable(t, 2, 1).withRetries(2)
		b.lends(1, 1, nil, 0)
		b.holdFor(40*time.Second, 1)
		b.send(Ask{Agent: agent(2), Slots: 1, Speed: c.speed})
		b.after(30*time.Second).lends(1, 0, nil)
		b.after(5 * time.Second).send(Ask{Agent: agent(2), Speed: c.speed})
		if lend, _ := b.ask(3, 1); !slices.Equal(bundles(lend), []uint64{c.want}) {
			t.Errorf("%s: leased %v", name, lend)
		}
	}
}

func TestBundleThatWasReleasedAtOnceComesBeforeNewOnes(t *testing.T) {
	for held, want := range map[time.Duration]uint64{time.Second: 0, MinWorkToKeep: 1} {
		b := newTable(t, 2, 1).withRetries(2)
		b.lends(1, 1, nil, 0)
		b.after(held).lends(1, 0, nil)
		if lend, _ := b.ask(2, 1); !slices.Equal(bundles(lend), []uint64{want}) {
			t.Errorf("after a lease of %s: leased %v", held, lend)
		}
	}
}

func TestLastUnitGoesToABetterAgent(t *testing.T) {
	for name, c := range map[string]struct {
		other  Ask
		yields bool
	}{
		"an equal PC":   {Ask{Speed: 1100}, false},
		"a faster PC":   {Ask{Speed: 1500}, true},
		"a server":      {Ask{Server: true}, true},
		"a prepared PC": {Ask{Prepared: true}, true},
	} {
		b := newTable(t, 1, 1)
		b.lends(3, 1, nil, 0)
		c.other.Agent, c.other.Slots = agent(2), 1
		b.send(c.other)
		b.lends(3, 0, nil)
		lend, _ := b.ask(1, 1)
		if (len(lend) == 0) != c.yields {
			t.Errorf("%s: leased %v", name, lend)
		}
		if c.yields {
			b.after(maxYield).lends(1, 1, nil, 0)
		}
	}
}

func TestSmallJobWaitsOnlyForBetterAgents(t *testing.T) {
	for class, want := range map[peer.Class]int{peer.Office: 1, peer.AlwaysOn: 0} {
		b := newTable(t, 1, 1)
		pool := []peer.Member{{ID: agent(2), Role: peer.Agent, Class: class, Cores: 2}}
		if lend, _ := b.send(Ask{Agent: agent(1), Slots: 1, Pool: pool}); len(lend) != want {
			t.Errorf("beside an agent of class %s: leased %v", class, lend)
		}
	}
}
