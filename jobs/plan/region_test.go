package plan_test

import (
	"slices"
	"testing"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
)

// planInRegion plans the rerun of a job, from its encoded manifest.
func planInRegion(t *testing.T, yaml string, region ...manifest.EnvVar) *plan.Plan {
	t.Helper()
	spec, err := load(t, "command: date\nunits: 2\n"+yaml)
	check(t, err)
	spec.Job.Region = region
	build, err := spec.Build(jobs.KeyID{1}, time.Now())
	check(t, err)
	encoded, err := build.Manifest.RerunOf(jobs.JobID{1}, []uint64{1}).Encode()
	check(t, err)
	m, err := manifest.Decode(encoded)
	check(t, err)
	p, err := plan.Open(m, build.ReadBlob)
	check(t, err)
	return p
}

func TestRegionChangesSeedsOnlyWithReuse(t *testing.T) {
	tokyo := manifest.EnvVar{Name: "TZ", Value: "Asia/Tokyo"}
	inUTC, inTokyo := unit(t, planInRegion(t, ""), 0), unit(t, planInRegion(t, "", tokyo), 0)
	if inUTC.Seed != inTokyo.Seed || !slices.Equal(append(inUTC.Env, tokyo), inTokyo.Env) {
		t.Errorf("in UTC %+v, in Tokyo %+v", inUTC, inTokyo)
	}
	if unit(t, planInRegion(t, "reuse: true"), 0).Key == unit(t, planInRegion(t, "reuse: true", tokyo), 0).Key {
		t.Error("the result of another zone would be reused")
	}
	if env := unit(t, planInRegion(t, "env: {TZ: UTC}", tokyo), 0).Env; slices.Contains(env, tokyo) {
		t.Errorf("env does not override the region: %v", env)
	}
}

func TestOnlyJobsWithARegionNameItsFeature(t *testing.T) {
	for yaml, want := range map[string]bool{
		"": false, "env: {TZ: UTC, LC_ALL: C.UTF-8}": false, "env: {TZ: Asia/Tokyo}": true, "env: {LANG: de_DE.UTF-8}": true,
	} {
		if got := slices.Contains(planInRegion(t, yaml).Manifest.Features, "region"); got != want {
			t.Errorf("%q: got %t", yaml, got)
		}
	}
	if m := planInRegion(t, "", manifest.EnvVar{Name: "LC_CTYPE", Value: "C"}).Manifest; !slices.Contains(m.Features, "region") {
		t.Errorf("features: %q", m.Features)
	}
}
