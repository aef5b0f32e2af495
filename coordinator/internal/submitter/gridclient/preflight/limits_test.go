package preflight

import (
	"testing"
	"time"

	"idlegrid/jobs/upload"
)

func TestOnlyADefaultLifetimeIsShortened(t *testing.T) {
	const day = 24 * time.Hour
	for name, test := range map[string]struct {
		isDefault   bool
		limit, want time.Duration
		warns       bool
	}{
		"a lower maximum":   {true, 7 * day, 7 * day, true},
		"two weeks":         {true, 14 * day, 14 * day, false},
		"a higher maximum":  {true, 30 * day, 21 * day, false},
		"a stated lifetime": {false, 7 * day, 21 * day, false},
	} {
		spec := upload.Recipe{Keep: 21 * day, KeepIsDefault: test.isDefault}
		if warning := (Limits{keep: test.limit}).Fit(&spec); spec.Keep != test.want || (warning != "") != test.warns {
			t.Errorf("%s: got %s and %q", name, spec.Keep, warning)
		}
	}
}
