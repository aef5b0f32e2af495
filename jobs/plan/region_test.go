package plan_test

import (
	"slices"
	"strings"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/upload/uploadtest"
)

// planInRegion plans the rerun of a job, from its encoded manifest.
func planInRegion(t *testing.T, change func(*manifest.Manifest), region ...manifest.EnvVar) *plan.Plan {
	t.Helper()
	r := uploadtest.Recipe(t.TempDir(), "")
	r.Job.Units, r.Job.Region = 2, region
	change(&r.Job)
	build := uploadtest.Build(r)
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
	inUTC, inTokyo := unit(t, planInRegion(t, withEnv("")), 0), unit(t, planInRegion(t, withEnv(""), tokyo), 0)
	if inUTC.Seed != inTokyo.Seed || !slices.Equal(append(inUTC.Env, tokyo), inTokyo.Env) {
		t.Errorf("in UTC %+v, in Tokyo %+v", inUTC, inTokyo)
	}
	if unit(t, planInRegion(t, withReuse), 0).Key == unit(t, planInRegion(t, withReuse, tokyo), 0).Key {
		t.Error("the result of another zone would be reused")
	}
	if env := unit(t, planInRegion(t, withEnv("TZ=UTC"), tokyo), 0).Env; slices.Contains(env, tokyo) {
		t.Errorf("env does not override the region: %v", env)
	}
}

func TestOnlyJobsWithARegionNameItsFeature(t *testing.T) {
	for env, want := range map[string]bool{
		"": false, "LC_ALL=C.UTF-8 TZ=UTC": false, "TZ=Asia/Tokyo": true, "LANG=de_DE.UTF-8": true,
	} {
		if got := slices.Contains(planInRegion(t, withEnv(env)).Manifest.Features, "region"); got != want {
			t.Errorf("%q: got %t", env, got)
		}
	}
	if m := planInRegion(t, withEnv(""), manifest.EnvVar{Name: "LC_CTYPE", Value: "C"}).Manifest; !slices.Contains(m.Features, "region") {
		t.Errorf("features: %q", m.Features)
	}
}

func withReuse(m *manifest.Manifest) { m.Features = []string{manifest.FeatureReuse} }

// withEnv sets the variables of a text such as "A=1 B=2".
func withEnv(text string) func(*manifest.Manifest) {
	return func(m *manifest.Manifest) {
		for assignment := range strings.FieldsSeq(text) {
			name, value, _ := strings.Cut(assignment, "=")
			m.Env = manifest.SetVariable(m.Env, manifest.EnvVar{Name: name, Value: value})
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func unit(t *testing.T, p *plan.Plan, n uint64) *plan.Unit {
	t.Helper()
	u, err := p.Unit(n)
	check(t, err)
	return u
}
