//go:build linux || windows

package sandbox

import (
	"testing"
	"time"
)

func TestMemoryIsCheckedMoreOftenNearItsLimit(t *testing.T) {
	for _, test := range []struct {
		limit, used uint64
		want        time.Duration
	}{
		{64 << 20, 0, 100 * time.Millisecond},
		{1 << 30, 0, 250 * time.Millisecond},
		{1 << 30, 512 << 20, 125 * time.Millisecond},
		{1 << 30, 2 << 30, 100 * time.Millisecond},
		{4 << 40, 0, 500 * time.Millisecond},
	} {
		if got := memoryInterval(test.limit, test.used); got != test.want {
			t.Errorf("%d of %d bytes: %s, expected %s", test.used, test.limit, got, test.want)
		}
	}
}
