package backoff

import (
	"math"
	"testing"
	"time"
)

func TestSequences(t *testing.T) {
	for name, c := range map[string]struct {
		d    Doubling
		want []time.Duration
	}{
		"cap between two steps": {Doubling{1, 15}, []time.Duration{1, 2, 4, 8, 15, 15}},
		"cap on a step":         {Doubling{3, 12}, []time.Duration{3, 6, 12, 12}},
		"cap just above a step": {Doubling{3, 13}, []time.Duration{3, 6, 12, 13, 13}},
		"first above the cap":   {Doubling{9, 5}, []time.Duration{5, 5}},
		"no pause":              {Doubling{0, 5}, []time.Duration{0, 0}},
		"overflow":              {Doubling{1 << 61, math.MaxInt64}, []time.Duration{1 << 61, 1 << 62, math.MaxInt64, math.MaxInt64}},
	} {
		var pause time.Duration
		for n, want := range c.want {
			if pause = c.d.Next(pause); pause != want || c.d.After(n) != want {
				t.Errorf("%s, pause %d: Next gives %d and After %d, expected %d", name, n, pause, c.d.After(n), want)
			}
		}
	}
}

func TestAfterTakesAnyCount(t *testing.T) {
	d := Doubling{First: time.Second, Max: time.Hour}
	for pauses, want := range map[int]time.Duration{math.MinInt: d.First, -1: d.First, 34: d.Max, 63: d.Max, 64: d.Max, math.MaxInt: d.Max} {
		if got := d.After(pauses); got != want {
			t.Errorf("after %d pauses: %s, expected %s", pauses, got, want)
		}
	}
}
