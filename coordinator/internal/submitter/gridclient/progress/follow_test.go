package progress

import (
	"testing"
	"time"
)

func TestPollDelay(t *testing.T) {
	const ms = time.Millisecond
	for name, test := range map[string]struct {
		waited time.Duration
		status Status
		want   time.Duration
	}{
		"just submitted":              {0, Status{Open: 100}, 50 * ms},
		"young":                       {time.Second, Status{Accepted: 1, Open: 99}, 200 * ms},
		"no result yet":               {time.Hour, Status{Open: 100, Lent: 2}, 500 * ms},
		"far from the end":            {time.Minute, Status{Accepted: 50, Open: 50, Lent: 2}, 2000 * ms},
		"five seconds from the end":   {20 * time.Second, Status{Accepted: 80, Open: 22, Lent: 2}, 1000 * ms},
		"close to the end":            {20 * time.Second, Status{Accepted: 97, Open: 3, Lent: 2}, 500 * ms},
		"last units of a short job":   {20 * time.Second, Status{Accepted: 98, Open: 2, Lent: 2}, 50 * ms},
		"last units of a long job":    {time.Hour, Status{Accepted: 98, Open: 2, Lent: 2}, 500 * ms},
		"an estimate beyond an int64": {time.Hour, Status{Accepted: 1, Open: 1 << 40}, 2000 * ms},
	} {
		if got := pollDelay(test.waited, []Status{test.status}); got != test.want {
			t.Errorf("%s: %s, expected %s", name, got, test.want)
		}
	}
}
