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

func TestCopies(t *testing.T) {
	const late = 76 * time.Second
	for name, c := range map[string]struct {
		age    time.Duration
		copies int32
		ask    Ask
		want   bool
	}{
		"on time":             {late - time.Second, 0, idle(2), false},
		"late":                {late, 0, idle(2), true},
		"turned off":          {late, manifest.NoCopies, idle(2), false},
		"no copy slots":       {late, 0, Ask{Slots: 1, UnitTime: time.Minute}, false},
		"no usual time":       {late, 0, Ask{Slots: 1, CopySlots: 1}, false},
		"a much faster agent": {20 * time.Second, 0, Ask{Slots: 1, CopySlots: 1, Speed: 3000}, true},
		"short units":         {minLateAge, 0, Ask{Slots: 1, CopySlots: 1, UnitTime: time.Millisecond}, false},
	} {
		b := newTable(t, 1, 1)
		b.m.Copies, c.ask.Agent = c.copies, agent(2)
		b.lends(1, 1, nil, 0)
		b.holdFor(c.age, 1)
		if a := b.l.exchange(c.ask, b.led, b.now); (len(a.lend) == 1) != c.want || len(a.copies) != len(a.lend) {
			t.Errorf("%s: %+v", name, a)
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

func TestResumedUnitIsNotCopiedAsIfItHadJustStarted(t *testing.T) {
	for name, c := range map[string]struct {
		ranBefore time.Duration
		want      bool
	}{"barely started": {time.Minute, true}, "nearly done": {50 * time.Minute, false}} {
		b := newTable(t, 1, 1).withRetries(2)
		b.lends(1, 1, nil, 0)
		b.holdFor(c.ranBefore, 1)
		b.lends(1, 0, nil)
		b.after(time.Hour).heartbeat(1, progress{kept: c.ranBefore})
		b.after(30*time.Second).heartbeat(1, progress{kept: c.ranBefore, running: 30 * time.Second})
		twiceAsFast := Ask{Agent: agent(2), Slots: 1, CopySlots: 1, Speed: 2000, UnitTime: 30 * time.Minute}
		if lend, _ := b.send(twiceAsFast); (len(lend) == 1) != c.want {
			t.Errorf("%s: leased %v", name, lend)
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

func TestTrialRunDoesNotMakeAUnitLate(t *testing.T) {
	for age, want := range map[time.Duration]int{82 * time.Second: 0, 83 * time.Second: 1} {
		b := newTable(t, 1, 1)
		b.m.Runtime = manifest.RuntimeNative
		b.lends(1, 1, nil, 0)
		b.holdFor(age, 1)
		if a := b.l.exchange(idle(2), b.led, b.now); len(a.copies) != want {
			t.Errorf("after %v: %+v", age, a)
		}
	}
}
