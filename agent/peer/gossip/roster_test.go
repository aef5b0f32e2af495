package gossip

import (
	"testing"
	"time"
)

func TestMembersReturnWhenTheClockIsSetBack(t *testing.T) {
	r, now := newRoster(), time.Now()
	r.put(seat{expires: now.Add(time.Hour)}, now)
	if ahead, right := r.members(now.AddDate(0, 0, 55)), r.members(now); len(ahead) != 0 || len(right) != 1 {
		t.Errorf("%d members by the wrong clock, %d by the right one", len(ahead), len(right))
	}
}
