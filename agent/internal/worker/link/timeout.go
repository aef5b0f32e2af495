package link

import (
	"sync"
	"time"

	"idlegrid/jobs"
)

// An exchange may take timeoutRoundTrips times as long as the steward's last answer did, within these bounds. With the upper
// bound, an agent still calls the next steward within a lease's default time to live.
const (
	timeoutRoundTrips = 3
	minTimeout        = 10 * time.Second
	maxTimeout        = 20 * time.Second
)

// timeouts adapts the timeout of exchanges to each steward's round trip. On a saturated link, exchanges queue behind transfers
// for many seconds. A timeout there would make the agent leave a healthy steward, which would then lease the same units again.
type timeouts struct {
	mu       sync.Mutex
	extended map[jobs.AgentID]time.Duration // only the timeouts above minTimeout
}

func (t *timeouts) of(steward jobs.AgentID) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return max(t.extended[steward], minTimeout)
}

func (t *timeouts) recordAnswer(steward jobs.AgentID, roundTrip time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if timeout := timeoutRoundTrips * roundTrip; timeout > minTimeout {
		t.extended[steward] = min(timeout, maxTimeout)
	} else {
		delete(t.extended, steward)
	}
}
