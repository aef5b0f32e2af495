package executor

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSpeedOf(t *testing.T) {
	for round, want := range map[time.Duration]uint32{
		typicalRound: 1000, typicalRound + time.Microsecond: 1000, typicalRound / 2: 2000, 10 * typicalRound: 100,
		time.Hour: 50, time.Nanosecond: 50_000, 0: 0,
	} {
		if got := speedOf(round); got != want {
			t.Errorf("a round of %s gives speed %d, expected %d", round, got, want)
		}
	}
}

func TestSpeedometer(t *testing.T) {
	const computing = 10 * time.Second
	for name, c := range map[string]struct {
		slowdown func(round int) int
		want     time.Duration
	}{
		"as before":                   {func(int) int { return 1 }, 0},
		"a laptop with busy cores":    {func(int) int { return 4 }, 0},
		"a core that is slow to wake": {func(round int) int { return max(1, 20-round) }, 0},
		"most rounds are preempted":   {func(round int) int { return 1 + 100*((round+1)%10) }, 0},
		"overheated":                  {func(int) int { return 10 }, 9 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := Speedometer{TimeRound: func() time.Duration { return typicalRound }}
				speed, rounds, spent := s.Speed(), 0, time.Duration(0)
				s.TimeRound = func() time.Duration {
					round := typicalRound * time.Duration(c.slowdown(rounds))
					rounds, spent = rounds+1, spent+round
					return round
				}
				time.Sleep(time.Minute)
				if got := s.Lost(computing); got != c.want || s.Speed() != speed {
					t.Errorf("lost %s, expected %s; the speed was %d, and is %d", got, c.want, speed, s.Speed())
				}
				if c.want == 0 {
					return
				}
				for range time.Hour / time.Second {
					time.Sleep(time.Second)
					s.Lost(computing)
				}
				if spent > time.Hour/1000 {
					t.Errorf("measuring took %s of an hour", spent)
				}
			})
		})
	}
}
