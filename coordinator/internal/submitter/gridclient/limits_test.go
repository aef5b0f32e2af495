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
