package manifest_test

import (
	"math"
	"slices"
	"strings"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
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

func TestCheckOf(t *testing.T) {
	spec, err := load(t, folder(t, nil), minimal+"verify: 2%\ncompare: {tolerance: 0.001}\n")
	if err != nil {
		t.Fatal(err)
	}
	build, err := spec.Build(jobs.KeyID{1}, noon)
	if err != nil {
		t.Fatal(err)
	}
	m, err := manifest.Decode(build.Payload)
	if err != nil || m.VerifyPercent != 2 || m.Tolerance != 0.001 || len(m.Features) > 0 {
		t.Fatalf("got %+v, %v; expected both keys, and a job that runs on old agents", m, err)
	}
	id := build.ID()
	payload, err := m.CheckOf(id, []uint64{0}, []jobs.AgentID{{9}, {3}, {9}}).Encode()
	if err != nil {
		t.Fatal(err)
	}
	check, err := manifest.Decode(payload)
	if err != nil || check.Supported() != nil || !slices.Contains(check.Features, "avoid") {
		t.Fatalf("got %+v, %v; expected a supported job that old agents skip", check, err)
	}
	if !check.Avoids(jobs.AgentID{3}) || !check.Avoids(jobs.AgentID{9}) || check.Avoids(jobs.AgentID{4}) {
		t.Errorf("avoids %x", check.Avoid)
	}
	if check.Rerun.Of == id || !check.IsCheckOf(id) || m.RerunOf(id, []uint64{0}).IsCheckOf(id) {
		t.Error("a check and a retry are confused")
	}
	want, _ := m.Identity()
	if got, err := check.Identity(); err != nil || got != want {
		t.Errorf("the check has other seeds: %v", err)
	}
	for _, spoil := range []func(*manifest.Manifest){
		func(m *manifest.Manifest) { m.Avoid = []uint32{2, 1} },
		func(m *manifest.Manifest) { m.VerifyPercent = math.NaN() },
		func(m *manifest.Manifest) { m.Tolerance = -1 },
	} {
		bad := *m
		spoil(&bad)
		if _, err := bad.Encode(); err == nil {
			t.Errorf("encoded %+v", bad)
		}
	}
}
