package agent

import (
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer/records"
)

func TestStewardIsSweptOnceAfterJobsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 3
		ends, sweeps := make(chan records.Change, count), make(chan int, count)
		for range count {
			ends <- records.Change{}
		}
		notified := 0
		go handleEnds(t.Context(), ends, func() { sweeps <- notified }, func(records.Change) {
			time.Sleep(2 * sweepDelay) // Peers hang, so a sweep falls due while changes are queued.
			notified++
		})
		time.Sleep(time.Hour)
		if len(sweeps) != 1 {
			t.Fatalf("%d sweeps, want 1", len(sweeps))
		}
		if before := <-sweeps; before != count {
			t.Errorf("swept after %d of %d notifications", before, count)
		}
	})
}
