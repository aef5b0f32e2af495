package executor

import (
	"testing"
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
