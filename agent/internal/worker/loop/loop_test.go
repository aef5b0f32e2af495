package loop

import (
	"testing"
	"time"
)

func TestDrainWaitsForTasksThatEventsStart(t *testing.T) {
	l, events := New(), 0
	var task func() Event
	task = func() Event {
		return func(time.Time) {
			if events++; events < 3 {
				l.Go(task)
			}
		}
	}
	l.Go(task)
	if l.Drain(); events != 3 {
		t.Errorf("%d events ran", events)
	}
}

func TestNudgesAreMerged(t *testing.T) {
	l := New()
	l.Nudge()
	l.Nudge()
	if len(l.Nudges) != 1 {
		t.Errorf("%d nudges wait", len(l.Nudges))
	}
}
