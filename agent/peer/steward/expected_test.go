package steward

import (
	"slices"
	"testing"
	"time"
)

func TestWhenUnevenUnitsAreCopied(t *testing.T) {
	type pc struct {
		speed    uint32
		finished []int // minutes; the agent reports the first as its average
		running  uint32
	}
	done := func(minutes ...int) pc { return pc{finished: minutes} }
	for name, c := range map[string]struct {
		pcs  []pc
		want int // the age in minutes after which the first copy starts
	}{
		"even units":                  {[]pc{done(8, 8), {running: 1}}, 10},
		"the longest success counts":  {[]pc{done(8, 40), {running: 1}}, 50},
		"so does the lessee's own":    {[]pc{done(8), {finished: []int{8, 40}, running: 1}}, 50},
		"most units take longer":      {[]pc{done(8), {running: 2}, {running: 2}, {running: 2}}, 30},
		"some units take longer":      {[]pc{done(8, 8), {running: 1}, {running: 1}}, 15},
		"one PC hangs with most":      {[]pc{done(8), {running: 8}}, 10},
		"an outlier":                  {[]pc{done(4, 1000), {running: 1}}, 50},
		"a success on a fast PC":      {[]pc{{speed: 2000, finished: []int{4, 20}}, {running: 1}}, 50},
		"a success on a slow PC":      {[]pc{{speed: 500, finished: []int{16, 80}}, {running: 1}}, 50},
		"two PCs slower than claimed": {[]pc{done(8), done(8), done(40), {finished: []int{40}, running: 1}}, 10},
		"a PC known to be slow":       {[]pc{done(8, 40), {speed: 250, running: 1}}, 0},
	} {
		var units uint64
		for _, p := range c.pcs {
			units += uint64(len(p.finished)) + uint64(p.running)
		}
		b := newTimedTable(t, units, 1, 0)
		var heartbeats []Ask
		for who, p := range c.pcs {
			lend, _ := b.ask(who, uint32(len(p.finished))+p.running)
			ask := Ask{Agent: agent(who), Speed: p.speed, Held: runs(bundles(lend)[len(p.finished):]...)}
			for i, minutes := range slices.Backward(p.finished) {
				b.unitTime = time.Duration(minutes) * time.Minute
				ask.UnitTime = b.unitTime
				b.done(who, bundles(lend)[i])
			}
			heartbeats = append(heartbeats, ask)
		}
		for copies := []Run(nil); len(copies) == 0 && b.now.Sub(epoch) < 10*time.Hour; {
			b.after(DefaultPeriod)
			for _, ask := range heartbeats {
				b.send(ask)
			}
			copies, _ = b.send(Ask{Agent: agent(9), Slots: 1, CopySlots: 1})
		}
		if age := b.now.Sub(epoch); int(age.Minutes()) != c.want {
			t.Errorf("%s: the first copy starts after %s, expected %d minutes", name, age, c.want)
		}
	}
}

func TestEarlyExitAllowsOneCopy(t *testing.T) {
	b := newTimedTable(t, 9, 1, time.Second)
	b.lends(1, 5, nil, 0, 1, 2, 3, 4)
	b.lends(2, 4, nil, 5, 6, 7, 8)
	b.done(1, 0)
	b.after(30*time.Second).lends(1, 0, held(1, 2, 3, 4))
	expectCopies := func(who int, want ...uint64) {
		t.Helper()
		b.l.leases.session(agent(who), b.now)
		if lend, _ := b.send(Ask{Agent: agent(who), Held: b.l.leases.runsOf(agent(who)), Slots: 8, CopySlots: 8, UnitTime: time.Second}); !slices.Equal(bundles(lend), want) {
			t.Fatalf("agent %d copies %v, expected %v", who, bundles(lend), want)
		}
	}
	expectCopies(2) // It may hang itself.
	expectCopies(3, 1)
	expectCopies(4)
	b.done(3, 1) // The PCs do hang.
	b.lends(1, 0, held(2, 3, 4))
	expectCopies(3, 2, 3)

	for range maxFrozen/DefaultPeriod + 1 { // So do these copies.
		b.after(DefaultPeriod)
		for who := 1; who <= 3; who++ {
			b.send(Ask{Agent: agent(who), Held: b.l.leases.runsOf(agent(who))})
		}
	}
	expectCopies(4, 4, 5)

	b.send(Ask{Agent: agent(2), Held: runs(5, 6, 7, 8), Speed: typicalSpeed / 4})
	expectCopies(5, 6, 7, 8)
}
