package steward

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestUnfinishedUnitsAreListedLongestFirst(t *testing.T) {
	b := newTimedTable(t, 12, 2, time.Minute)
	b.lends(1, 6, nil, 0, 1, 2)
	b.done(1, 0)
	b.runFor(1, 5*time.Minute, 1, 2)
	b.runFor(1, 5*time.Minute, 2)
	want := []string{"4 UNIT_STATE_RUNNING 10", "2 UNIT_STATE_WAITING 5", "5 UNIT_STATE_LEASED 0", "3 UNIT_STATE_WAITING 0", "6 UNIT_STATE_WAITING 0"}
	for most := 1; most <= len(want); most++ {
		var got []string
		for _, u := range b.l.listUnfinished(b.led, most, b.now) {
			got = append(got, fmt.Sprint(u.GetUnit(), u.GetState(), u.GetMinutes()))
		}
		if !slices.Equal(got, want[:most]) {
			t.Errorf("got %q, expected %q", got, want[:most])
		}
	}
}
