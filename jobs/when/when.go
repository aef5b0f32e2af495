// Package when compares deadlines.
package when

import "time"

// Never returns a deadline that does not fall due. The zero time is the opposite: it is always due.
func Never() time.Time { return time.Unix(1<<40, 0) }

// Earlier returns the earlier of two times.
func Earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// Later returns the later of two times.
func Later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
