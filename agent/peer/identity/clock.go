package identity

import (
	"errors"
	"time"

	"idlegrid/jobs"
)

// ErrClock means that a certificate's dates contradict this machine's clock.
var ErrClock = errors.New("clock problem")

// CheckClock returns an ErrClock if now is before the identity's certificate was issued.
func (id *Identity) CheckClock(now time.Time) error {
	if now.Before(id.begins) {
		return clockError(now, id.begins, id.caller.NotAfter, "its own certificate")
	}
	return nil
}

func clockError(now, from, until time.Time, certificate string) error {
	date := func(t time.Time) string { return t.UTC().Format(time.DateOnly) }
	return jobs.WithHint(jobs.Errorf(jobs.Denied, "%w: this machine's date is %s, but %s is valid from %s to %s",
		ErrClock, date(now), certificate, date(from), date(until)),
		"set this machine's date and time; if they are correct, check the clock of the coordinator")
}
