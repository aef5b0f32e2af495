package manifest_test

import (
	"reflect"
	"slices"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

func TestGroupInManifest(t *testing.T) {
	m := fixed()
	m.Group, m.Features = &manifest.Group{Name: "finance"}, []string{manifest.FeatureConfidential}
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
