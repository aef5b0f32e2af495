package jobfile_test

import (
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

func TestEmptyGroupIsRefused(t *testing.T) {
	for _, line := range []string{"group:", "group: null", `group: ""`} {
		if _, err := load(t, folder(t, nil), minimal+line+"\n"); err == nil || !strings.Contains(err.Error(), "expected a group's name") {
			t.Errorf("%s: %v", line, err)
		}
	}
}
