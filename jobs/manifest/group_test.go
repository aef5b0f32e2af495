package manifest_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

func groupJob(t *testing.T, more string) *manifest.Manifest {
	t.Helper()
	spec, err := load(t, folder(t, nil), minimal+more)
	if err != nil {
		t.Fatal(err)
	}
	build, err := spec.Build(jobs.KeyID{1}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return build.Manifest
}

func TestGroupChangesNoSeedAndRunsNowhereUntilEncrypted(t *testing.T) {
	plain, grouped := groupJob(t, ""), groupJob(t, "group: finance\n")
	want, _ := plain.Identity()
	if got, err := grouped.Identity(); err != nil || got != want {
		t.Errorf("identity %s, %v; want %s", got, err, want)
	}
	if !plain.MayRunOn(jobs.AgentID{1}) || plain.CheckSubmittable() != nil {
		t.Error("a job without a group is restricted")
	}
	if grouped.MayRunOn(jobs.AgentID{1}) || grouped.IsEncrypted() || grouped.CheckSubmittable() == nil {
		t.Error("a group's job is usable without encryption")
	}
	grouped.Group = nil // as in a retry by an older gridctl, which keeps the features
	if grouped.CheckSubmittable() == nil {
		t.Error("a confidential job without its group can be submitted")
	}
}

func TestGroupInManifest(t *testing.T) {
	m := groupJob(t, "group: finance\n")
	for i := range manifest.MaxGroupMachines {
		m.Group.Members = append(m.Group.Members, manifest.MemberIDOf(jobs.AgentID{byte(i >> 7), byte(2 * i)}))
	}
	m.Group.SubmitterKey = make([]byte, 400)
	encoded, err := m.Encode()
	if err != nil {
		t.Fatal(err)
	}
	decoded, err := manifest.Decode(encoded)
	if err != nil || !reflect.DeepEqual(decoded.Group, m.Group) {
		t.Fatalf("decoded %+v, %v", decoded, err)
	}
	if !decoded.MayRunOn(jobs.AgentID{1, 4}) || decoded.MayRunOn(jobs.AgentID{1, 5}) {
		t.Error("the list of members does not decide where the job runs")
	}
	for name, spoil := range map[string]func(*manifest.Manifest){
		"no feature": func(m *manifest.Manifest) { m.Features = nil },
		"unsorted":   func(m *manifest.Manifest) { slices.Reverse(m.Group.Members) },
		"too many":   func(m *manifest.Manifest) { m.Group.Members = append(m.Group.Members, manifest.MemberID{255}) },
		"name":       func(m *manifest.Manifest) { m.Group.Name = "a b" },
	} {
		spoiled, err := manifest.Decode(encoded)
		if err != nil {
			t.Fatal(err)
		}
		spoil(spoiled)
		if _, err := spoiled.Encode(); jobs.KindOf(err) != jobs.Invalid {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestEmptyGroupIsRefused(t *testing.T) {
	for _, line := range []string{"group:", "group: null", `group: ""`} {
		if _, err := load(t, folder(t, nil), minimal+line+"\n"); err == nil || !strings.Contains(err.Error(), "expected a group's name") {
			t.Errorf("%s: %v", line, err)
		}
	}
}
