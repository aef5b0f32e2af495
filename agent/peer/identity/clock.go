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
	if now.Before(id.caller.NotBefore) {
		return clockError(now, id.caller.NotBefore, id.caller.NotAfter, "its own certificate")
	}
	return nil
}

func clockError(now, from, until time.Time, certificate string) error {
	date := func(t time.Time) string { return t.UTC().Format(time.DateOnly) }
	return jobs.WithHint(jobs.Errorf(jobs.Denied, "%w: this machine's date is %s, but %s is valid from %s to %s",
		ErrClock, date(now), certificate, date(from), date(until)),
		"set this machine's date and time; if they are correct, check the clock of the coordinator")
}

// WithClock returns an authority that dates its certificates by the given clock instead of time.Now.
func (a *Authority) WithClock(now func() time.Time) *Authority {
	dated := *a
	dated.now = now
	return &dated
}

// Now returns the time by which the authority dates its certificates.
func (a *Authority) Now() time.Time { return readClock(a.now) }

// Time returns the time by which certificates are checked.
func (a Accept) Time() time.Time { return readClock(a.Clock) }

func readClock(optional func() time.Time) time.Time {
	if optional == nil {
		return time.Now()
	}
	return optional()
}
