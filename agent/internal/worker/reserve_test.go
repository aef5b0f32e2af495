package worker

import (
	"testing"
	"time"
)

func TestReservation(t *testing.T) {
	const minute = time.Minute
	for name, test := range map[string]struct {
		average, elapsed, waited time.Duration
		frozen, want             bool
	}{
		"ends soon":          {average: minute, elapsed: minute - time.Second, want: true},
		"has not waited":     {average: 10 * minute, elapsed: 5 * minute, waited: 4 * minute},
		"has waited":         {average: 10 * minute, elapsed: 5 * minute, waited: 6 * minute, want: true},
		"slightly overdue":   {average: 10 * minute, elapsed: 12 * minute, waited: 13 * minute, want: true},
		"long overdue":       {average: 10 * minute, elapsed: 30 * minute, waited: 31 * minute},
		"of unknown length":  {elapsed: minute, waited: time.Hour},
		"frozen for a while": {average: minute, elapsed: minute, waited: time.Hour, frozen: true},
	} {
		d := newDesk(1, 1)
		other := &run{shard: d.another(), program: &program{unit: test.average}, since: d.now.Add(-test.elapsed)}
		other.frozen.Store(test.frozen)
		d.running[other] = struct{}{}
		wide := *d.s.job.Manifest
		wide.Cores = 2
		d.s.job.Manifest, d.s.waitingSince = &wide, d.now.Add(-test.waited)
		d.lend(0, 1)
		if got := d.reserves(d.s, d.now); got != test.want {
			t.Errorf("%s: reserves the free slot: %v", name, got)
		}
	}
}
