package sleepers

import (
	"slices"
	"testing"
	"time"
)

func TestWakeBackoff(t *testing.T) {
	var b wakeBackoff
	goal, began := Goal{Kind: Records}, time.Date(2030, 1, 7, 20, 0, 0, 0, time.UTC)
	var attempts []int // the minutes in which they begin
	now, wasPaused := began, true
	for minute := range 220 {
		now = began.Add(time.Duration(minute) * time.Minute)
		paused := b.paused(goal, now)
		if !paused {
			b.woke(goal, now)
		}
		if wasPaused && !paused {
			attempts = append(attempts, minute)
		}
		wasPaused = paused
	}
	if want := []int{0, 8, 21, 44, 87, 150, 213}; !slices.Equal(attempts, want) {
		t.Errorf("attempts in the minutes %v, want %v", attempts, want)
	}
	if !b.paused(goal, now) || b.paused(Goal{Kind: Files}, now) {
		t.Error("the pause must apply to its own goal only")
	}
	if b.reached(goal); b.paused(goal, now) {
		t.Error("the pause outlasts a success")
	}
}
