package session

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"time"
)

// idleFromTicks returns the time between two of Windows' millisecond counts, which wrap after 49 days. Injected input may
// carry a count that is ahead of the clock; it counts as input now.
func idleFromTicks(now, lastInput uint32) time.Duration {
	if time.Duration(lastInput-now)*time.Millisecond < 24*time.Hour {
		return 0
	}
	return time.Duration(now-lastInput) * time.Millisecond
}

var ioregDictionary = regexp.MustCompile(`\{[^{}]*\}`)

// isLockedInIoreg reports whether ioreg's list of macOS sessions shows that of a user as locked.
func isLockedInIoreg(output string, uid int) bool {
	for _, session := range ioregDictionary.FindAllString(output, -1) {
		if strings.Contains(strings.Trim(session, "{}")+",", fmt.Sprintf(`"kCGSSessionUserIDKey"=%d,`, uid)) {
			return strings.Contains(session, `"CGSSessionScreenIsLocked"=Yes`)
		}
	}
	return false
}

// displayAssertion matches a line of pmset's summary, which includes assertions under the older name NoDisplaySleepAssertion.
var displayAssertion = regexp.MustCompile(`(?m)^\s*PreventUserIdleDisplaySleep\s+(\d+)\s*$`)

// isDisplayRequiredInPmset reports whether the output of "pmset -g assertions" shows that a program keeps the screen on.
func isDisplayRequiredInPmset(output string) (bool, error) {
	found := displayAssertion.FindStringSubmatch(output)
	if found == nil {
		return false, errors.New("pmset does not list PreventUserIdleDisplaySleep")
	}
	return found[1] != "0", nil
}

// displayEvery can be long, because a call or film begins with input, which stops work for minutes.
const displayEvery = 5 * time.Second

// displayRequests polls whether a program keeps the screen on.
type displayRequests struct {
	read func(context.Context) (bool, error)
	log  *slog.Logger

	at   time.Time
	last *bool
}

// get returns nil if the reading fails. That is only logged, so that the helper keeps reporting input.
func (d *displayRequests) get(ctx context.Context) *bool {
	if time.Since(d.at) < displayEvery {
		return d.last
	}
	required, err := d.read(ctx)
	if err != nil && (d.last != nil || d.at.IsZero()) {
		d.log.Warn("cannot detect calls and films", "error", err)
	}
	if d.at, d.last = time.Now(), &required; err != nil {
		d.last = nil
	}
	return d.last
}

// either combines two readings, of which nil is unknown. The result is unknown only if both are.
func either(a, b *bool) *bool {
	if a == nil || b != nil && *b {
		return b
	}
	return a
}
