package gridclient

import (
	"strings"
	"testing"
	"time"

	"idlegrid/jobs/manifest"
)

func TestLegacyLimitsKeepAStatedTimeout(t *testing.T) {
	for isDefault, want := range map[bool]string{true: "only 1 GiB and 10m0s; set memory and timeout,", false: "only 1 GiB; set memory,"} {
		m := manifest.Manifest{Runtime: manifest.RuntimeNative, Memory: 1 << 30, MemoryCeiling: 8 << 30, Timeout: time.Hour, TimeoutIsDefault: isDefault}
		warning := useLegacyLimits(&m)
		if !strings.Contains(warning, want) || m.MemoryGrows() || m.TimeoutIsDefault || (m.Timeout == 10*time.Minute) != isDefault {
			t.Errorf("got %q and %+v", warning, m)
		}
	}
}

func TestOnlyADefaultLifetimeIsShortened(t *testing.T) {
	const day = 24 * time.Hour
	for name, test := range map[string]struct {
		isDefault   bool
		limit, want time.Duration
		warnings    int
	}{
		"a lower maximum":                 {true, 7 * day, 7 * day, 1},
		"two weeks":                       {true, 14 * day, 14 * day, 0},
		"a higher maximum":                {true, 30 * day, 21 * day, 0},
		"an older coordinator":            {true, 0, 14 * day, 0},
		"a stated lifetime":               {false, 7 * day, 21 * day, 0},
		"stated, to an older coordinator": {false, 0, 21 * day, 0},
	} {
		spec := manifest.Spec{Keep: 21 * day, KeepIsDefault: test.isDefault}
		if warnings := (Limits{keep: test.limit}).Fit(&spec); spec.Keep != test.want || len(warnings) != test.warnings {
			t.Errorf("%s: got %s and %q", name, spec.Keep, warnings)
		}
	}
}
