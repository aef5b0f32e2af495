package blobs

import (
	"sync"
	"time"
)

const (
	// speedTerm is how long a measured speed counts.
	speedTerm = 10 * time.Minute
	// minMeasured is the size from which a short transfer shows the link's speed.
	minMeasured = 4 * chunkSize
)

// linkSpeed is the best speed of the recent transfers that this peer began. A slow link lowers it. So does one slow peer,
// if no large transfer was faster lately.
type linkSpeed struct {
	mu   sync.Mutex // guards the fields below
	rate int64      // bytes a second
	at   time.Time
}

// measure records how far a transfer is. A small, short one shows only latency and buffers.
func (s *linkSpeed) measure(moved int64, elapsed time.Duration) {
	if elapsed < judgeEvery && moved < minMeasured {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	rate := int64(float64(moved) / max(elapsed, time.Millisecond).Seconds())
	if rate >= s.rate || time.Since(s.at) > speedTerm/2 {
		s.rate, s.at = rate, time.Now()
	}
}

// ExpectedRate returns the bytes a second that a transfer of this peer can expect: the measured speed if its link has lately been
// slow, and otherwise the network's bound. It is 0 if neither limits the transfer.
func (t *Throttle) ExpectedRate() int64 {
	s, limit := &t.speed, t.NetworkLimit()
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.at) > speedTerm || s.rate >= fairRate || limit > 0 && limit <= s.rate {
		return limit
	}
	return s.rate
}
