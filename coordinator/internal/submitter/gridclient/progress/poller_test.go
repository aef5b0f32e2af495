package progress

import (
	"testing"
	"time"

	"idlegrid/coordinator/internal/submitter/gridclient/connection"
)

func TestPromptDelay(t *testing.T) {
	const ms = time.Millisecond
	for name, test := range map[string]struct {
		age      time.Duration
		jobs     int
		pollTime time.Duration
		want     time.Duration
	}{
		"a new job":      {0, 1, ms, 50 * ms},
		"a young job":    {time.Second, 1, ms, 100 * ms},
		"a few old jobs": {time.Hour, 4, ms, 250 * ms},
		"many jobs":      {0, 40, ms, time.Second},
		"slow polls":     {time.Hour, 1, 200 * ms, 600 * ms},
		"a hung steward": {time.Hour, 1, connection.CallTimeout, maxPollDelay},
	} {
		if got := promptDelay(test.age, test.jobs, test.pollTime); got != test.want {
			t.Errorf("%s: %s, expected %s", name, got, test.want)
		}
	}
}
