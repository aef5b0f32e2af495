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
		s.Charge(fmt.Sprint(i), time.Duration(i+1)*time.Second, now)
	}
	if got := s.Standing(fmt.Sprint(2*maxPeople-1), now.Add(usageHalfLife)).usedSeconds; len(s.usage) > maxPeople || math.Abs(got-maxPeople) > 1 {
		t.Errorf("%d people are remembered; after a half-life the heaviest has used %f s", len(s.usage), got)
	}
}

func TestTurns(t *testing.T) {
	s := NewShare()
	s.Charge("heavy", hour, now)
	light, heavy := s.Standing("light", now), s.Standing("heavy", now)
	want := []*Turn{
		{Preferred: true, Standing: light},
		{Preferred: true, Standing: heavy},
		{Standing: light, Priority: 1, LastTurn: now},
		{Standing: light, Created: now.Add(-hour)},
		{Standing: light, Created: now},
		{Standing: light, LastTurn: now},
		{Standing: heavy, Priority: 9},
	}
	got := slices.Clone(want)
	slices.Reverse(got)
	if slices.SortFunc(got, (*Turn).Compare); !slices.Equal(got, want) {
		t.Errorf("the first turn is %+v", got[0])
	}
}
