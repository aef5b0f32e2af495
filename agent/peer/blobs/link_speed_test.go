package blobs

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestExpectedRate(t *testing.T) {
	const slow, fast = 64 << 10, 8 << 20
	for name, test := range map[string]struct {
		limit int64
		rates []int64 // of transfers of 20 s
		after time.Duration
		want  int64
	}{
		"no limit":             {noBound, nil, 0, 0},
		"a limit":              {fast, nil, 0, fast},
		"a slow link":          {fast, []int64{slow, slow / 2}, 0, slow},
		"one slow peer":        {noBound, []int64{fast, slow}, 0, 0},
		"a limit that fell":    {slow / 2, []int64{slow}, 0, slow / 2},
		"a link that was slow": {fast, []int64{slow}, speedTerm + time.Second, fast},
	} {
		synctest.Test(t, func(t *testing.T) {
			throttle := bound(test.limit)()
			throttle.speed.measure(1, time.Second) // It is too small to count.
			for _, rate := range test.rates {
				throttle.speed.measure(20*rate, 20*time.Second)
			}
			if time.Sleep(test.after); throttle.ExpectedRate() != test.want {
				t.Errorf("%s: %d, expected %d", name, throttle.ExpectedRate(), test.want)
			}
		})
	}
}
