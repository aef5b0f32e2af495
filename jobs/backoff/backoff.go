// Package backoff computes the pauses between retries.
package backoff

import (
	"math/rand/v2"
	"time"
)

// Doubling is a sequence of pauses that starts at First and doubles up to Max. It has no state: a caller keeps either its last
// pause or its number of failures, and adds jitter if it needs any.
type Doubling struct {
	First, Max time.Duration
}

// Next returns the pause that follows the previous one. A previous pause of zero starts the sequence.
func (d Doubling) Next(previous time.Duration) time.Duration {
	if previous > d.Max/2 {
		return d.Max
	}
	return min(max(2*previous, d.First), d.Max)
}

// After returns the pause that follows a number of earlier pauses.
func (d Doubling) After(pauses int) time.Duration {
	pauses = max(pauses, 0)
	if d.First > d.Max>>pauses {
		return d.Max
	}
	return d.First << pauses
}

// Jitter changes a period by up to a tenth, so that machines do not act in step.
func Jitter(d time.Duration) time.Duration { return d - d/10 + rand.N(d/5) }
