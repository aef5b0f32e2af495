package sandbox

import (
	"cmp"
	"time"
)

// The bounds of the time for which a unit's other processes may keep running after its command has exited.
const (
	minBackgroundTime = time.Second
	maxBackgroundTime = 10 * time.Second
)

// BackgroundTime returns that time for a unit with a timeout, which is 0 if there is none. It is at most a tenth of a short timeout, so
// that a unit which leaves a server running does not fail because of the wait.
func BackgroundTime(timeout time.Duration) time.Duration {
	return max(minBackgroundTime, min(cmp.Or(timeout/10, maxBackgroundTime), maxBackgroundTime))
}
