package harvest

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/internal/harvest/policy"
	"idlegrid/agent/internal/harvest/signals"
)

func TestIneffectiveKeys(t *testing.T) {
	var blind signals.Observation
	blind.Power.None, blind.Temperature.None, blind.Metered.None, blind.Presenting.None = true, true, true, true
	withDesktop := blind
	withDesktop.Sessions.Value = []signals.Session{{Kind: signals.Graphical, Input: time.Now()}}
	for _, c := range []struct {
		seen         signals.Observation
		system, want string
	}{
		{signals.Observation{}, "linux", ""},
		{blind, "windows", "max_temperature metered min_charge on_battery"},
		{withDesktop, "linux", "max_temperature metered min_charge on_battery presenting"},
		{blind, "darwin", "max_temperature metered min_charge native on_battery wake"},
	} {
		keys := slices.Sorted(maps.Keys(ineffectiveKeys(c.seen, c.system)))
		if got := strings.Join(keys, " "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.system, got, c.want)
		}
		for _, key := range keys {
			if !slices.Contains(policy.Keys(), key) {
				t.Errorf("%s is not a policy key", key)
			}
		}
	}
}
