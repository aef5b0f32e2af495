package jobfile_test

import (
	"strings"
	"testing"
)

func TestVerifyAndCompareKeys(t *testing.T) {
	dir := folder(t, nil)
	for line, want := range map[string][2]float64{
		"": {}, "verify: 2%": {2, 0}, "verify: '0.5 %'\r": {0.5, 0}, "verify: 100\u00a0%": {100, 0}, "compare: {tolerance: 1e-9}": {0, 1e-9},
	} {
		spec, err := load(t, dir, minimal+line+"\n")
		if err != nil || [2]float64{spec.Job.VerifyPercent, spec.Job.Tolerance} != want {
			t.Errorf("%q: got %+v, %v; expected %v", line, spec, err, want)
		}
	}
	for _, line := range []string{
		"verify: 2", "verify: 0.02", "verify: 0%", "verify: 101%", "verify: -1%", "verify: NaN%", "verify: 0,5%", "verify: true", "verify: [2%]",
		"compare: diff", "compare: {}", "compare: {tolerance: 1}", "compare: {tolerance: NaN}", "compare: {tolerance: 1%}",
	} {
		key, _, _ := strings.Cut(line, ":")
		if _, err := load(t, dir, minimal+line+"\n"); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%s: got %v", line, err)
		}
	}
}
