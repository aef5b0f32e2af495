package schedule

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"
)

func TestUsageIsBoundedAndDecays(t *testing.T) {
	s := NewShare()
	for i := range 2 * maxPeople {
		s.Charge(fmt.Sprint(i), time.Duration(i+1)*time.Second, 0, now)
	}
	if got := s.usage[fmt.Sprint(2*maxPeople-1)].decayed(now.Add(usageHalfLife)); len(s.usage) > maxPeople || math.Abs(got-maxPeople) > 1 {
		t.Errorf("%d people are remembered; after a half-life the heaviest has used %f s", len(s.usage), got)
	}
}

func TestSmallChargesAddUp(t *testing.T) {
	s := NewShare()
	for i, want := range []float64{0, 2, 2, 4} {
		if changed := s.Charge("alice", second, TimeSlice, now); changed != (i%2 == 1) || s.usage["alice"].decayed(now) != want {
			t.Errorf("after %d s: changed is %v, and the usage is %+v", i+1, changed, s.usage["alice"])
		}
	}
}

// largeJob returns the turn of a job that is too large for express turns.
func largeJob(t Turn) *Turn {
	t.Units, t.HasWork = 1000, true
	return &t
}

func smallJob(person string) *Turn { return &Turn{Person: person, Units: 1, HasWork: true} }

func ranked(s *Share, at time.Time, turns ...*Turn) []*Turn {
	turns = slices.Clone(turns)
	s.Rank(turns, at)
	slices.SortFunc(turns, (*Turn).Compare)
	return turns
}

func TestTurns(t *testing.T) {
	s := NewShare()
	s.Charge("heavy", hour, 0, now)
	s.Charge("heavier", 2*hour, 0, now)
	want := []*Turn{
		largeJob(Turn{Person: "light", Preferred: true}),
		largeJob(Turn{Person: "heavy", Preferred: true}),
		smallJob("new"),
		smallJob("heavier"),
		largeJob(Turn{Person: "light", Priority: 1, LastTurn: now}),
		largeJob(Turn{Person: "light", Created: now.Add(-hour)}),
		largeJob(Turn{Person: "light", Created: now}),
		largeJob(Turn{Person: "light", LastTurn: now}),
		largeJob(Turn{Person: "heavy", Priority: 9}),
		smallJob("heavy"), // An express turn does not override a person's own priorities.
	}
	reversed := slices.Clone(want)
	slices.Reverse(reversed)
	for i, got := range ranked(s, now, reversed...) {
		if got != want[i] {
			t.Errorf("turn %d is %+v", i, got)
		}
	}
}
