package steward

import (
	"testing"
	"time"
)

func TestEndlessLoopLosesItsCopiesAndWakesNoPC(t *testing.T) {
	for _, isDefault := range []bool{true, false} {
		b := newTimedTable(t, 2, 1, time.Second)
		b.m.TimeoutIsDefault = isDefault
		expect := func(what string, got bool) {
			t.Helper()
			if got != isDefault {
				t.Errorf("default timeout: %v; %s: %v", isDefault, what, got)
			}
		}
		getsCopy := func(who int) bool {
			lend, _ := b.send(Ask{Agent: agent(who), Slots: 1, CopySlots: 1, UnitTime: time.Second})
			return len(lend) > 0
		}
		b.lends(1, 2, nil, 0, 1)
		b.done(1, 0)
		b.runFor(1, time.Hour, 1)
		if !getsCopy(2) {
			t.Fatal("the job works, and one PC may hang, so the unit needs a copy")
		}
		var dropped []Run
		for i := 0; i < 80 && dropped == nil; i++ {
			b.runFor(1, DefaultPeriod, 1)
			_, dropped = b.ask(2, 0, 1)
		}
		expect("the copy ends", dropped != nil)
		expect("no other copy starts", !getsCopy(3))
		b.l.leases.expire(b.after(time.Hour).now)
		expect("no PC is woken", b.l.waitingRunaways(b.led, b.now) == 1)
		b.lends(4, 1, nil, 1)
	}
}

func TestEquallyFastAgentMakesNoEarlyCopy(t *testing.T) {
	b := newTimedTable(t, 1, 1, 0)
	b.send(Ask{Agent: agent(1), Slots: 1, Speed: 3 * typicalSpeed})
	b.runFor(1, time.Minute, 0)
	if lend, _ := b.send(Ask{Agent: agent(2), Slots: 1, CopySlots: 1, Speed: 3 * typicalSpeed}); len(lend) > 0 {
		t.Errorf("got %+v", lend)
	}
}
