package manifest_test

import (
	"math"
	"slices"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/upload/uploadtest"
)

func TestCheckOf(t *testing.T) {
	r := uploadtest.Recipe(t.TempDir(), "")
	r.Job.VerifyPercent, r.Job.Tolerance = 2, 0.001
	build := uploadtest.Build(r)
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
