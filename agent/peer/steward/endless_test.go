package steward

import (
	"testing"
	"time"
)

func TestEndlessLoopLosesItsCopyAndWakesNoPC(t *testing.T) {
	for _, isDefault := range []bool{true, false} {
		b := newTimedTable(t, 2, 1, time.Second)
		b.m.TimeoutIsDefault = isDefault
		expect := func(what string, got bool) {
			t.Helper()
			if got != isDefault {
				t.Errorf("default timeout: %v; %s: %v", isDefault, what, got)
			}
		}
		b.lends(1, 2, nil, 0, 1)
		b.done(1, 0)
		loop := executing(1, progress{running: 9 * time.Hour, exact: true}, 1)
		b.repeat(loop, time.Hour)
		expect("a copy starts", b.copiesFor(2) == 1)
		var dropped []Run
		for age := DefaultPeriod; isDefault && age < 20*time.Minute && dropped == nil; age += DefaultPeriod {
			b.repeat(loop, DefaultPeriod)
			_, dropped = b.send(executing(2, progress{running: age, copy: true}, 1))
		}
		expect("the copy ends", dropped != nil)
		if b.copiesFor(3) > 0 {
			t.Errorf("default timeout: %v; another copy starts", isDefault)
		}
		b.l.leases.expire(b.after(time.Hour).now)
		expect("no PC is woken", b.l.waitingRunaways(b.led, b.now) == 1)
		b.lends(4, 1, nil, 1)
	}
}
