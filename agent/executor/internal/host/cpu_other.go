//go:build !unix && !windows

package host

import "time"

// CPUTime returns 0: this system is not supported.
func CPUTime() time.Duration { return 0 }

// PreciseNow returns the time with a resolution of microseconds or better.
func PreciseNow() time.Time { return time.Now() }
