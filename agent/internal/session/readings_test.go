package session

import (
	"math"
	"testing"
	"time"
)

func TestIdleFromTicks(t *testing.T) {
	for ticks, want := range map[[2]uint32]time.Duration{
		{5000, 2000}:          3 * time.Second,
		{999, math.MaxUint32}: time.Second,
		{5000, 5016}:          0,
		{30 * 86_400_000, 0}:  30 * 24 * time.Hour,
	} {
		if got := idleFromTicks(ticks[0], ticks[1]); got != want {
			t.Errorf("%v: idle for %v, want %v", ticks, got, want)
		}
	}
}

func TestOnlyTheOwnLockCounts(t *testing.T) {
	const output = `{ "IOConsoleUsers" = ({"CGSSessionScreenIsLocked"=Yes,"kCGSSessionUserIDKey"=5012},{"kCGSSessionUserIDKey"=501,"a"=1}) }`
	for uid, want := range map[int]bool{5012: true, 501: false, 7: false} {
		if got := isLockedInIoreg(output, uid); got != want {
			t.Errorf("user %d: locked %t", uid, got)
		}
	}
}
