package link

import (
	"sync"
	"time"

	"idlegrid/jobs"
)

const (
	exchangeTimeout = 10 * time.Second
	// checkAfter is when an unanswered exchange has the shard's stewards probed. The result is then known before the retry.
	checkAfter = 2 * time.Second
	// slowTimeout applies instead after an answer that took longer than slowRoundTrip. It has a price: if such a steward then
	// hangs, this agent fails over later than the others, and the next steward may have leased its units again.
	slowTimeout   = 2 * exchangeTimeout
	slowRoundTrip = time.Second // An answer usually takes milliseconds.
	// slowTerm is how long a slow answer counts. It spans the gaps between transfers, in which answers are fast.
	slowTerm = time.Minute
)

// timeouts chooses the timeout of each steward's exchanges. On a saturated link, exchanges queue behind transfers for many
// seconds. A timeout there would make the agent leave a healthy steward, which would then lease the same units again.
type timeouts struct {
	mu     sync.Mutex
	slowAt map[jobs.AgentID]time.Time // the last slow answer; by the wall clock, so that it also ages during a suspend
}

func (t *timeouts) of(steward jobs.AgentID) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.slowAt[steward]).Abs() <= slowTerm {
		return slowTimeout
	}
	delete(t.slowAt, steward)
	return exchangeTimeout
}

func (t *timeouts) recordAnswer(steward jobs.AgentID, roundTrip time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if roundTrip > slowRoundTrip {
		t.slowAt[steward] = time.Now().Round(0)
	}
}
