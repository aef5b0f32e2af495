package executor_test

import (
	"context"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

func TestPausedUnitLendsItsSlot(t *testing.T) {
	testenv.Slow(t)
	for _, slots := range []int{1, 2} { // With two, Allow is the limit.
		yields(t, slots, func(t *testing.T, p *executor.Pool) {
			if err := p.Prepare(t.Context(), goGuest(t)); err != nil { // Compiling at idle priority can outlast the wait below.
				t.Fatal(err)
			}
			mustAllow(t, p, 1)
			long := goes(t, p, goGuest(t), unit("spin"))
			eventually(t, "it can be paused", func() bool {
				bytes, ok := p.PausedMemory(long.unit)
				return ok && bytes > 0
			})
			if !p.SetPaused(long.unit, true) || long.runs() {
				t.Fatal("the unit was not paused")
			}
			p.EvictFrozen(0, nil)
			quick := unit("spin")
			quick.Timeout = 50 * time.Millisecond
			if r, err := p.Run(t.Context(), goGuest(t), quick); err != nil || r.Failure.Kind != jobs.FailureTimeout || long.runs() {
				t.Fatalf("the other unit: %v, %v; the paused one runs: %v", r.Failure, err, long.runs())
			}
			if !p.SetPaused(long.unit, false) || !long.runs() || p.Free() != slots-1 {
				t.Fatalf("the unit did not resume; %d slots are free", p.Free())
			}
			p.SetPaused(long.unit, true)
			long.end(context.Canceled)
			long.mustEnd(t, context.Canceled)
			if p.SetPaused(long.unit, false) || p.Free() != slots {
				t.Errorf("%d slots are free after the end of a paused unit", p.Free())
			}
		})
	}
}
