package session

import (
	"fmt"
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
