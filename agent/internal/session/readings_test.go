package session

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"strings"
	"testing"
	"testing/synctest"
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

func TestDisplayRequiredInPmset(t *testing.T) {
	const others = `   InternalPreventDisplaySleep    1
   PreventUserIdleSystemSleep     1
Listed by owning process:
   pid 7(caffeinate): [0x01] 00:00:09 PreventUserIdleSystemSleep named: "PreventUserIdleDisplaySleep 1"
`
	for line, want := range map[string]struct{ required, fails bool }{
		"   PreventUserIdleDisplaySleep    1\n": {required: true},
		"   PreventUserIdleDisplaySleep    0\n": {},
		"":                                      {fails: true},
	} {
		got, err := isDisplayRequiredInPmset("Assertion status system-wide:\n" + line + others)
		if got != want.required || (err != nil) != want.fails {
			t.Errorf("%q: got %t, %v", line, got, err)
		}
	}
}

func TestDisplayRequestsArePolledSparingly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		d := displayRequests{log: slog.New(slog.NewTextHandler(&log, nil))}
		for i, want := range []*bool{nil, nil, new(true), new(false), nil} {
			reads := 0
			d.read = func(context.Context) (bool, error) {
				if reads++; want == nil {
					return false, errors.New("denied")
				}
				return *want, nil
			}
			for range displayEvery / closely {
				if wrong := differ(d.get(t.Context()), want); wrong || reads != 1 {
					t.Fatalf("period %d: wrong value: %t, %d reads", i, wrong, reads)
				}
				time.Sleep(closely)
			}
		}
		if strings.Count(log.String(), "denied") != 2 {
			t.Errorf("want one warning for each series of failures:\n%s", &log)
		}
	})
}

func TestEither(t *testing.T) {
	ascending := []*bool{nil, new(false), new(true)}
	for i, a := range ascending {
		for j, b := range ascending {
			if differ(either(a, b), ascending[max(i, j)]) {
				t.Errorf("wrong result for readings %d and %d", i, j)
			}
		}
	}
}
