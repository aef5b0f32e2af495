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
	b.runFor(1, 2*time.Minute, 1, 2)
	if first := b.l.listUnfinished(b.led, 1, b.now)[0]; first.GetState().String() != "UNIT_STATE_LEASED" {
		t.Errorf("got %v, although it may have finished without a report", first)
	}
	b.runFor(1, 3*time.Minute, 1, 2)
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
